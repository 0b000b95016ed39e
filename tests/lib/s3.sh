# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
#
# SeaweedFS on node3 of a lab, with the bucket "archive". It wants TLS and signatures, and knows the
# keys first-id and second-id. The tests look into the bucket through its filer instead.
WEED=/var/lib/cfs-deps/seaweedfs/bin/weed
S3_HOST=10.99.0.3
S3_PORT=8333

requires_s3()
{
	[[ -x $WEED ]] || skip "needs SeaweedFS, which install-deps installs where micromamba exists"
	requires_program curl
}

s3_keys() { printf '%s\n' "$1-id" "$1-s3cret/+"; } # first|second
s3_start()
{
	on node3 mkdir /tmp/s3
	on node3 openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=s3 \
		-addext "subjectAltName=IP:$S3_HOST" -keyout /tmp/s3/key -out /tmp/s3/cert 2>/dev/null
	on node3 tee /tmp/s3/users >/dev/null <<-END
	{"identities": [{"name": "cfs", "actions": ["Read", "Write", "List"], "credentials": [
		{"accessKey": "first-id", "secretKey": "first-s3cret/+"},
		{"accessKey": "second-id", "secretKey": "second-s3cret/+"}]}]}
	END
	on node3 sh -c 'setsid -f env -i -C /tmp/s3 "$@" >/tmp/s3/log 2>&1' - \
		WEED_MASTER_VOLUME_GROWTH_COPY_1=1 "$WEED" server -dir=. \
		-ip=127.0.0.1 -ip.bind=127.0.0.1 -master.telemetry=false -master.electionTimeout=1s \
		-master.volumeSizeLimitMB=256 -volume.max=30 -volume.minFreeSpace=1MiB \
		-s3 -s3.ip.bind=$S3_HOST -s3.port=$S3_PORT -s3.port.iceberg=0 -s3.config=users \
		-s3.key.file=key -s3.cert.file=cert
}
# The server takes no puts in its first 15 s.
s3_await()
{
	eventually 60 "the bucket exists" s3_file foreign -o /dev/null -T /tmp/s3/cert
	eventually 60 "S3 stores" on node3 curl -sfk -m 2 --noproxy '*' --aws-sigv4 aws:amz:us-east-1:s3 \
		-u first-id:first-s3cret/+ -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' -T /tmp/s3/cert \
		https://$S3_HOST:$S3_PORT/archive/foreign
}
s3_trust() { on node3 cat /tmp/s3/cert | on "$1" tee /etc/ssl/certs/ca-certificates.crt >/dev/null; } # NODE

s3_file() { on node3 curl -sf --noproxy '*' "${@:2}" "http://127.0.0.1:8888/buckets/archive/$1"; } # KEY CURL-OPTION...
s3_keys_in() # FOLDER/
{
	s3_file "$1?limit=10000" -H 'Accept: application/json' |
		python3 -c 'import json, sys
for e in json.load(sys.stdin)["Entries"] or []: print(e["FullPath"].split("/", 3)[3])'
}

s3_traffic() # accept | drop | reject with tcp reset
{
	on node3 nft "add table ip s3; add chain ip s3 in { type filter hook input priority 0; };
		flush chain ip s3 in; add rule ip s3 in tcp dport $S3_PORT $*"
}

# ---- MinIO on node3, without TLS. It has the bucket "archive", and knows only the first key. ----

MINIO=/var/lib/cfs-deps/minio/bin/minio
MINIO_URL=http://$S3_HOST:9000

requires_minio()
{
	[[ -x $MINIO ]] || skip "needs MinIO, which install-deps installs where micromamba exists"
	requires_program curl
}

minio_request() # METHOD PATH [BODY]; a query must be sorted, and have all its = signs
{
	on node3 curl -sf -m 20 --noproxy '*' --aws-sigv4 aws:amz:us-east-1:s3 -u first-id:first-s3cret/+ \
		-H "x-amz-content-sha256: $(printf %s "${3:-}" | sha256sum | cut -c 1-64)" \
		-H 'Content-Type: text/plain' -X "$1" --data-raw "${3:-}" "$MINIO_URL/$2"
}
minio_start()
{
	on node3 sh -ec 'mkdir /tmp/minio; mount -t tmpfs minio /tmp/minio; setsid -f env -i "$@" >/tmp/minio.log 2>&1' - \
		HOME=/tmp/minio MINIO_ROOT_USER=first-id MINIO_ROOT_PASSWORD=first-s3cret/+ MINIO_UPDATE=off \
		MINIO_BROWSER=off "$MINIO" server --address "${MINIO_URL#http://}" /tmp/minio/data
	eventually 30 "MinIO has a bucket" minio_request PUT archive
}
minio_add_tier() { s3_keys first | on node1 cfs tier add "$1" s3://archive --endpoint "$MINIO_URL" "${@:2}"; } # NAME OPTION...
# The names of the objects, without their folders.
minio_list() { minio_request GET "archive?$1" | tr '<' '\n' | sed -n 's|^Key>.*/||p'; } # list-type=2 | versions=
minio_file_objects() { minio_list list-type=2 | sed '/^00000000-/d'; }

# An expression of Python over t, which describes the tier "cold".
tier_says() { on node1 cfs tier show cold --json | python3 -c "import json, sys; t = json.load(sys.stdin); print($1)"; }
tier_holds() { [[ $(tier_says 't["bytes"] >> 20, t["garbage"] >> 20, t["complete"]') == "$1 $2 True" ]]; } # MIB GARBAGE-MIB
