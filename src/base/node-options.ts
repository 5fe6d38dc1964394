// The options of Node.js with which every node runs.
export const nodeOptions = [
  // Nothing of ours reads `__proto__`, and attacks on JavaScript go through it. It is not `throw`:
  // Node.js itself would throw at a header of that name, and anybody could end a node.
  "--disable-proto=delete",
  // Nearly all that a request needs is garbage once it is answered: with room for more of them at a
  // time, less of it is copied before it is found out.
  "--max-semi-space-size=32",
  // Such a collection takes a few milliseconds on one thread. Shared out, it waits for the last of
  // its helpers to be given a processor: ten times as long where those are busy.
  "--no-parallel-scavenge",
  // Left to itself, V8 may give a heap that was quiet less room to grow than the young generation
  // has. Under load it then collects all of it over and over.
  "--heap-growing-percent=200",
  // After some quiet seconds V8 would shrink the heap and throw compiled code away with it: the
  // next rush would meet a node that has to become fast all over.
  "--no-memory-reducer",
] as const;
