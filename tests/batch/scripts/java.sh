#!/usr/bin/env -S cfs run --resume bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Compiles and runs a Java program, which keeps a temporary file open.
# needs: java javac
#SBATCH --cpus-per-task=2 --mem=1G
set -e
module load simulate
cat >Sampler.java <<'END'
import java.nio.file.*;

public class Sampler {
	public static void main(String[] args) throws Exception {
		Path spill = Files.createTempFile("samples", ".tmp");
		try (var out = Files.newOutputStream(spill)) {
			for (int step = 1; step <= 8; step++) {
				var child = new ProcessBuilder("simulate", String.valueOf(step), spill.toString()).start();
				child.getInputStream().transferTo(out);
				System.out.println(child.waitFor());
			}
		}
		Files.move(spill, Path.of(args[0]));
	}
}
END
javac Sampler.java
java -Xmx64m Sampler samples.txt
