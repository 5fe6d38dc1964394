// What a node's process begins with. Node.js opens its inspector on SIGUSR1, and an inspector can
// read every key in memory: so nothing else is loaded before that is over.
process.on("SIGUSR1", () => undefined);

// Each answer takes some kibibytes of it: with the usual 8, every third would have to make another.
Buffer.poolSize = 64 * 1024;

await import("./node-process.ts");
