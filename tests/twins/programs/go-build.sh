#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Builds 40 packages, and each compilation takes one step. They import nothing, so that Go does not
# compile its standard library.
# needs: go
printf '%s\n' 'module twin' 'go 1.19' >go.mod
for i in {1..40}; do
	mkdir "p$i"
	echo "package p$i; func F(x int) int { return x * $i }" >"p$i/p.go"
done
cat >step <<'END'
#!/bin/sh
case $* in */p.go) read -r _ <&9 ;; esac
exec "$@"
END
chmod +x step
export GOPROXY=off GOFLAGS=-buildvcs=false
go build -v -p 2 -toolexec "$PWD/step" ./... 9< <(pace) 2>&1 | sort
go list -export -f '{{.Export}}' ./... | xargs cat | cksum
