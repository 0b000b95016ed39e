#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A workflow whose first rule takes the steps. The other rules run after the moves.
# needs: snakemake
cat >Snakefile <<'END'
rule all:
    input: expand("with{digit}", digit=range(3))
    output: "counts"
    shell: "wc -l {input} >{output}"

rule select:
    input: "steps"
    output: "with{digit}"
    shell: "grep {wildcards.digit} {input} >{output}"

rule steps:
    output: "steps"
    shell: "pace | cat >{output}"
END
snakemake --cores 2 --scheduler greedy >.log 2>&1 || { cat .log >&2; exit 1; }
cat counts
