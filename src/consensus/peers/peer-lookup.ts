// From the name of a peer to its addresses, and what came of trying them.
import type { LookupFunction } from "node:net";

type OnFound = Parameters<LookupFunction>[2];

/**
 * For the connections to one name, which follow each other. A look-up cannot be called off, and
 * holds one of the threads that also write to the disk: so there is one at a time, and its answer
 * goes to whoever asked last.
 */
export function oneAtATime(lookup: LookupFunction): LookupFunction {
  let waiting: OnFound | undefined;
  return (name, options, onFound) => {
    const isUnderWay = waiting !== undefined;
    waiting = onFound;
    if (isUnderWay) return;
    lookup(name, options, (...found) => {
      const latest = waiting;
      waiting = undefined;
      latest?.(...found);
    });
  };
}

/** Whether nobody listens there. Of a name with several addresses, each has failed in its way. */
export function isRefusal(error: NodeJS.ErrnoException | undefined): boolean {
  if (error instanceof AggregateError) return (error.errors as Error[]).some(isRefusal);
  return error?.code === "ECONNREFUSED";
}
