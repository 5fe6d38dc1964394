// A process that writes more than LevelDB's buffer holds, and prints the priorities of its threads,
// the oldest first. It starts so many threads of its own as it is told.
import { readdirSync } from "node:fs";
import { getPriority } from "node:os";
import { Worker } from "node:worker_threads";
import { openDatabase } from "../../../../src/core/storage/leveldb/database.ts";

const database = await openDatabase(process.argv[2] ?? "");
for (let thread = 0; thread < Number(process.argv[3]); thread += 1) {
  new Worker("setInterval(() => {}, 60_000)", { eval: true }).unref();
}
const value = new Uint8Array(1024 * 1024);
for (let row = 0; row < 60; row += 1) {
  await database.write([{ type: "put", key: Uint8Array.of(row), value }]);
}
await database.close();
console.log(JSON.stringify(readdirSync("/proc/self/task").map((id) => getPriority(Number(id)))));
