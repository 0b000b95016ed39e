#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A parallel build. Each compilation takes one step.
# needs: make gcc
for i in {1..40}; do echo "int f$i(int x) { return x * $i; }" >"f$i.c"; done
echo 'int f7(int); int main(void) { return f7(6); }' >main.c
cat >Makefile <<'END'
program: main.c $(patsubst %.c,%.o,$(wildcard f*.c))
	gcc -o $@ $^
%.o: %.c
	@read step <&9
	gcc -c $<
END
make -j3 9< <(pace) | sort
./program || echo "status $?"
