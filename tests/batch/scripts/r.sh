#!/usr/bin/env -S cfs run --resume bash
# SPDX-License-Identifier: GPL-2.0-or-later
# R in batch mode, with intermediate results in its session's directory.
# needs: R
#SBATCH --mem=500M
set -e
module load simulate
cat >analysis.R <<'END'
set.seed(1)
for (step in 1:8) {
	energy <- read.table(text = system2("simulate", c(step, "input.dat"), stdout = TRUE))$V4
	saveRDS(rnorm(100, energy), file.path(tempdir(), paste0(step, ".rds")))
	print(energy)
}
samples <- lapply(list.files(tempdir(), "rds$", full.names = TRUE), readRDS)
write.csv(sapply(samples, quantile), "quantiles.csv")
END
R CMD BATCH --no-save --no-timing analysis.R
cat quantiles.csv
