// A watchdog thread that kills the driver process when it exceeds its memory limit or the node has
// exited. It is a separate thread because the main one may be blocked permanently.
import { constants, getPriority, setPriority } from "node:os";
import { workerData } from "node:worker_threads";

const pollMs = 100;
/** An ordinary driver process uses about half of this limit. */
const maxMemoryBytes = 256 * 1024 * 1024;
/** Several times the CPU time of loading a driver and of an ordinary session. */
const ordinaryMicroseconds = 3_000_000;

const node = workerData as number;

setInterval(() => {
  const isTooLarge = process.memoryUsage.rss() > maxMemoryBytes;
  if (isTooLarge || process.ppid !== node) process.kill(process.pid, "SIGKILL");
}, pollMs);

// A driver that spins must not take CPU time from the node. An ordinary one keeps its priority,
// because a caller waits for it, and on a busy machine it would run ten times slower.
const spinning = setInterval(() => {
  const { user, system } = process.cpuUsage();
  if (user + system < ordinaryMicroseconds) return;
  clearInterval(spinning);
  try {
    // Only root may lower a nice value, and the node may have been started with a high one.
    setPriority(process.pid, Math.max(getPriority(), constants.priority.PRIORITY_BELOW_NORMAL));
  } catch {
    // A sandbox may forbid the call. Drivers work at any priority.
  }
}, pollMs);
