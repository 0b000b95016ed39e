#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A bootstrap with forked workers.
# needs: Rscript
cat >bootstrap.R <<'END'
input <- file("stdin", "r")
table <- read.csv(file.path(Sys.getenv("DATA"), "table.csv"), header = FALSE)
resample <- function(seed) { set.seed(seed); mean(sample(table$V3, replace = TRUE)) }
while (length(line <- readLines(input, 1))) {
	step <- as.integer(line)
	means <- unlist(parallel::mclapply(step * 2 + 0:1, resample, mc.cores = if (step %% 5) 1 else 2))
	write(means, "means", append = TRUE)
	cat(step, means, "\n")
}
END
pace | Rscript bootstrap.R
