// What a node's process begins with. Node.js opens its inspector on SIGUSR1, and an inspector can
// read every key in memory: so nothing else is loaded before that is over.
process.on("SIGUSR1", () => undefined);

await import("#bundled/node/launch/node-process");
