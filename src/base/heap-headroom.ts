// Lets a node's heap grow further while it sends or receives a snapshot or a backup.
//
// V8 counts dead buffers against the limit of its old generation, and frees them only once there
// are tens of mebibytes. A small heap has less headroom than that, so V8 would mark it over and
// over, which takes about 40% of a transfer's CPU time.
import { getHeapStatistics, setFlagsFromString } from "node:v8";

const flag = "--heap-growing-percent=";
const headroomBytes = 96 * 1024 * 1024;
const lastsMs = 1_000;

/** Undefined in a process other than a node. V8 reads the flag at each full collection. */
const usual = process.execArgv.findLast((option) => option.startsWith(flag));
let isWidened = false;

/** Call it for each chunk. The effect ends within a second of the last call. */
export function widenHeapHeadroom(): void {
  if (usual === undefined || isWidened) return;
  const percent = Math.round((100 * headroomBytes) / getHeapStatistics().used_heap_size);
  if (percent <= Number(usual.slice(flag.length))) return;
  isWidened = true;
  setFlagsFromString(`${flag}${percent}`);
  setTimeout(() => {
    isWidened = false;
    setFlagsFromString(usual);
  }, lastsMs).unref();
}
