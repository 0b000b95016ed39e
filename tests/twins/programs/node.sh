#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Hashes and compresses in a worker thread and in the thread pool.
# needs: node
cat >main.js <<'END'
const { Worker, isMainThread, parentPort } = require("worker_threads"), { once } = require("events");
const fs = require("fs/promises"), zlib = require("zlib"), crypto = require("crypto");
async function main() {
	const worker = new Worker(__filename);
	for await (const step of require("readline").createInterface({ input: process.stdin })) {
		worker.postMessage(step);
		const [hash] = await once(worker, "message");
		await fs.writeFile(`${step}.gz`, zlib.gzipSync(hash));
		console.log(hash);
	}
	await worker.terminate();
}
if (isMainThread) main();
else parentPort.on("message", step => parentPort.postMessage(crypto.pbkdf2Sync(step, "salt", 2000, 16, "sha256").toString("hex")));
END
pace | node main.js
