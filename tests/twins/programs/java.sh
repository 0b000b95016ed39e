#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Computes in a thread pool, and writes through a file channel.
# needs: java
cat >Main.java <<'END'
import java.math.BigInteger;
import java.nio.file.*;
import java.util.concurrent.*;

public class Main {
	public static void main(String[] args) throws Exception {
		var pool = Executors.newFixedThreadPool(2);
		try (var input = new java.util.Scanner(System.in); var out = Files.newBufferedWriter(Path.of("powers"))) {
			while (input.hasNextInt()) {
				int step = input.nextInt();
				out.write(pool.submit(() -> BigInteger.valueOf(step).pow(500)).get() + "\n");
				System.out.println(step);
			}
		}
		pool.shutdown();
	}
}
END
pace | java -Xmx64m -XX:TieredStopAtLevel=1 Main.java
