#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Containers as declared jobs: root's and a user's, from archives and a registry, Quadlet and Compose.
# shellcheck disable=SC2016 # for the jobs' shells
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/declared.sh"
. "$CFS_SRCDIR/tests/lib/containers.sh"
requires_lab
requires_podman
REGISTRY=/var/lib/cfs-deps/registry/usr/bin/docker-registry
for program in skopeo slirp4netns newuidmap docker-compose $REGISTRY; do requires_program "$program"; done
show_logs() { on node1 sh -c 'tail -n 15 /cluster/.jobs/*/*.log' || true; }
clean_up()
{
	local status=$?
	((status == 0)) || show_logs
	(set +e; (exit $status); lab_cleanup)
}
trap clean_up EXIT

put() { on node1 tee "/cluster/w/$1" >/dev/null; }
as_ann() { on node2 setpriv --reuid ann --regid ann --init-groups --reset-env env -C /cluster/w "$@"; }
serves() { [[ $(on "$asked" curl -fsm 2 "http://$1/page") == hello ]]; } # ADDRESS:PORT
podman_of() { job podman "$@" </dev/null; }
doctor_says() { [[ $(on node1 cfs doctor --json || true) == *"$1"* ]]; }
has_no_stores() { [[ -z $(on "$1" sh -c 'find /var/lib/cfs-containers /run/cfs-containers -mindepth 1 2>/dev/null') ]]; }

lab up 3
prepare_for_podman node1 node2 node3
on node1 sh -c 'install -d -m 777 /cluster/w /cluster/w/site; echo hello >/cluster/w/site/page'
on node1 cfs ip add 10.99.0.200-10.99.0.209 --everybody >/dev/null
web_image one | put web.tar

step "a container has its volume, variables and address, and answers podman from any node"
job add web --wait --image web.tar --volume ./site:/data --ip auto --nodes node2,node3 --env 'WORD=two words' \
	--check 'podman exec $CFS_JOB_NAME wget -qO /dev/null localhost:8080/page'
address=$(field web addresses)
serves "$address:8080" || fail "it does not answer"
must_be "its image" "$(field web image)" /cluster/w/web.tar
must_be "podman ps" "$(podman_of web ps --format '{{.Names}}')" web
must_be "its variables" "$(podman_of web exec web sh -c 'echo "$WORD $CFS_JOB_IP"')" "two words $address"
must_be "podman logs" "$(podman_of web logs web)" "serves one"
log_has web '^serves one$' || fail "its log lacks its output"
must_fail "a container cannot move" on node1 cfs migrate "$(field web pid)" node3

step "it outlives its node, and a drain restarts it"
lab crash node2
await web node node3 6
await web state running
eventually 5 "it answers again" serves "$address:8080"
lab start node2
said=$(on node1 cfs node drain node3)
[[ $said == *"web was restarted on node2"* ]] || fail "the drain says: $said"
log_has web '^stopped in order$' || fail "it has not got its image's stop signal"
must_be "the times that nodes have got the image" "$(job logs web | grep -c 'gets the image')" 2
on node1 cfs node drain --undo node3 >/dev/null

step "a new archive counts from the next run, and data outside the volumes is named"
web_image two | put web.tar
job set web --volume '' --check '' --wait >/dev/null
eventually 5 "it runs the new image" log_has web '^serves two$'
eventually 5 "it warns" log_has web 'warning: the image keeps data in /data'
job remove web
for node in node2 node3; do eventually 5 "the stores of $node are gone" has_no_stores $node; done

step "mistakes are refused"
must_fail "named volume" job add bad --image web.tar --volume data:/data
must_fail "does not exist: make it first" job add bad --image web.tar --volume /cluster/none:/data
must_fail "add --ip auto" job add bad --image web.tar --publish 80:8080
must_fail "give 80:8080" job add bad --image web.tar --ip auto --publish 127.0.0.1:80:8080
must_fail "PORT:CONTAINER-PORT" job add bad --image web.tar --ip auto --publish 8080
must_fail "/PATH[:ro]" job add bad --image web.tar --volume ./site:/data:bogus
must_fail "cannot move or have a standby" job add bad --image web.tar --pair
must_fail "copy it to /cluster" job add bad --image /etc/passwd
must_fail "exited with status 7" job add bad --wait --restart no --image web.tar -- sh -c 'exit 7'
must_fail "does not run" podman_of bad ps
job remove bad

step "a user's container runs without root, and another user cannot reach it"
for node in node1 node2 node3; do
	on $node sh -c 'echo ann:x:1234:1234::/cluster/w:/bin/sh >>/etc/passwd; echo ann:x:1234: >>/etc/group
		echo ann:500000:65536 | tee /etc/subuid >/etc/subgid'
done
as_ann cfs job add own --wait --image web.tar --volume /cluster/w/site:/data --publish 8090:8080 --nodes node1,node3
eventually 5 "its port answers" serves "10.99.0.$(field ann/own node | tr -dc 0-9):8090"
as_ann cfs job podman own exec own sh -c 'echo >/data/made; chown 70 /data/made' </dev/null
must_be "the file's owner" "$(on node1 stat -c %u /cluster/w/site/made)" 500069
! on "$(field ann/own node)" setpriv --reuid 1235 --regid 1235 --clear-groups sh -c 'ls /run/cfs-containers/*-1234 ||
	ls /var/lib/cfs-containers/*-1234' 2>/dev/null || fail "another user can look"
must_fail "No space left" on "$(field ann/own node)" sh -c 'cd /run/cfs-containers/*-1234; fallocate -l 100M large'
must_be "what root sees" "$(podman_of ann/own ps --format '{{.Names}}')" own
job add roots --wait --image web.tar --nodes "$(field ann/own node)"
on "$(field ann/own node)" sh -c 'cd /run/cfs-containers; ln -sf "$PWD"/*-0/podman.sock "$(echo *-1234)"'
[[ $(podman_of ann/own ps 2>&1 || true) == *"permission denied"* ]] || fail "root has followed the user's link"
job remove roots
[[ $(on node1 cfs node drain --dry-run "$(field ann/own node)") != *httpd* ]] || fail "a drain takes the container for no job"
must_fail "below 1024" as_ann cfs job add low --image web.tar --ip auto --publish 80:8080
doctor_says "3 of 3 nodes have Podman" || fail "the doctor says: $(on node1 cfs doctor)"
on node3 sh -c 'echo ann:600000:65536 >/etc/subuid; mount -t tmpfs none /usr/local/bin; mount --bind /dev/null /usr/bin/newuidmap'
doctor_says "other subordinate ids on node3" && doctor_says "node3 lacks uidmap" || fail "the doctor says: $(on node1 cfs doctor)"
job remove ann/own

step "an image of a registry keeps its digest until it is set again"
for node in node1 node2 node3; do
	on $node sh -c 'printf "[[registry]]\nlocation = \"10.99.0.1:5000\"\ninsecure = true\n" >/etc/containers/registries.conf'
done
on node1 sh -c 'printf "version: 0.1\nstorage: {filesystem: {rootdirectory: /tmp/registry}}\nhttp: {addr: 10.99.0.1:5000}\n" >/tmp/registry.yml
	setsid -f $0 serve /tmp/registry.yml >/dev/null 2>&1' $REGISTRY </dev/null
push() { web_image "$1" | put pushed.tar; on node1 skopeo copy -q docker-archive:/cluster/w/pushed.tar docker://10.99.0.1:5000/web:1; }
eventually 10 "the registry takes an image" push three
on node1 mkdir /cluster/w/units
put units/site.container <<-'END'
	[Unit]
	Description=A site
	Wants=network-online.target
	After=network-online.target

	[Container]
	Image=10.99.0.1:5000/web:1
	ContainerName=site
	Volume=../site:/data:ro,Z
	PublishPort=80:8080
	Environment=TZ=UTC
	User=70

	[Service]
	Restart=always
	TimeoutStartSec=900

	[Cluster]
	Address=10.99.0.205
	Nodes=node1

	[Install]
	WantedBy=multi-user.target
END
job apply --wait units >/dev/null
eventually 5 "its published port answers" serves 10.99.0.205:80
! serves 10.99.0.205:8080 || fail "a port answers that is not published"
[[ $(field site image) == 10.99.0.1:5000/web:1@sha256:* ]] || fail "its image is $(field site image)"
must_be "its user" "$(podman_of site exec site id -u)" 70
push four
must_be "the same files" "$(job apply units)" "site: unchanged"
job restart --wait site
must_be "its version" "$(podman_of site exec site cat /version)" three
job set site --image 10.99.0.1:5000/web:1 --wait >/dev/null
must_be "its version" "$(podman_of site exec site cat /version)" four
must_fail "cannot look up 10.99.0.1:5000/none" job add bad --image 10.99.0.1:5000/none
job remove site

step "a Compose stack is one job"
put compose.yaml <<-'END'
	version: "3"
	services:
	  back:
	    image: 10.99.0.1:5000/web:1
	    volumes: ["./site:/data"]
	    stop_signal: SIGUSR1
	  front:
	    image: 10.99.0.1:5000/web:1
	    command: sh -c "until wget -qO /data/page http://back:8080/page; do sleep 1; done; exec sh /serve"
	    ports: ["80:8080"]
	    stop_signal: SIGUSR1
END
job add stack --wait --compose compose.yaml --ip 10.99.0.206 --nodes node1
eventually 20 "one container has the page of the other" serves 10.99.0.206:80
must_be "its containers" "$(podman_of stack ps -q | wc -l)" 2
on node1 pkill -KILL -x cfs-lease
await stack restarts 1
await stack state running 30
must_be "web servers" "$(eventually 20 "it answers again" serves 10.99.0.206:80; on node1 pgrep -cx httpd)" 2
job stop stack
must_be "processes that are left" "$(on node1 ps -eo comm | grep -Ec 'httpd|conmon|podman|aardvark' || true)" 0
printf 'version: "3"\nservices:\n  db:\n    image: 10.99.0.1:5000/web:1\n    volumes: ["data:/data"]\nvolumes:\n  data:\n' | put compose.yaml
must_fail "exited with status 1" job start --wait stack
log_has stack 'the named volume data would stay on one node' || fail "the log does not say why"
job remove stack

step "a user's stack runs, and its status is that of its containers"
stack_of() { printf 'version: "2.4"\nservices:\n  a:\n    image: 10.99.0.1:5000/web:1\n%b\n' "$1" | put compose.yaml; }
on node1 install -d -m 777 /tmp/local
stack_of '    volumes: ["./site:/data", "/tmp/local:/local"]\n    ports: ["8095:8080"]\n    stop_signal: SIGUSR1'
as_ann cfs job add mine --wait --compose compose.yaml --nodes node1
eventually 20 "the user's stack answers" serves 10.99.0.1:8095
eventually 10 "it warns" log_has ann/mine 'the volume /tmp/local is local'
job remove ann/mine
eventually 5 "no mount is left" on node1 sh -c '! grep -q /run/cfs-containers /proc/mounts'
stack_of '    command: echo fine'
job add once --every 1d --compose compose.yaml --ip auto --nodes node1
job restart --wait once
stack_of '    command: sh -c "exit 4"'
must_fail "exited with status 4" job restart --wait once
stack_of '  b:\n    image: 10.99.0.1:5000/web:1\n    depends_on: {a: {condition: service_healthy}}'
must_fail "exited with status 1" job restart --wait once
log_has once 'service_healthy does not work' || fail "the log does not say why"
job remove once
must_be "firewall rules on the node" "$(on node1 nft list ruleset | grep -ci netavark || true)" 0
