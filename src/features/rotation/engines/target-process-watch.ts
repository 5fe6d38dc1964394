// A watchdog thread that kills the driver process when it exceeds its memory limit or the node has
// exited. It is a separate thread because the main one may be blocked permanently.
import { workerData } from "node:worker_threads";

const pollMs = 100;
/** Drivers normally use less than a third of this. */
const maxMemoryBytes = 256 * 1024 * 1024;

const node = workerData as number;

setInterval(() => {
  const isTooLarge = process.memoryUsage.rss() > maxMemoryBytes;
  if (isTooLarge || process.ppid !== node) process.kill(process.pid, "SIGKILL");
}, pollMs);
