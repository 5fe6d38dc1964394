// Finds which of a region's nodes respond, and which of those are near. A probe connects, closes
// its side, and waits for the node to close too. That takes two round trips and no TLS handshake,
// and unlike a mere connect it fails for a frozen process, and for a silent node behind a proxy.
import { Socket } from "node:net";
import { later } from "./clock.ts";
import { hostAndPort } from "./host-and-port.ts";

/** Enough for two round trips of 300 ms. */
const silentAfterMs = 750;
/** A node is about as near as the nearest if its probe takes at most this much longer. */
const tolerance = { ms: 20, fraction: 0.25 };

/**
 * Returns the addresses (`host:port`) that respond, in their given order: all of them, or only the
 * nearest, which waits for no other. It never rejects, and leaves no socket open.
 */
export async function responding(
  addresses: readonly string[],
  which: "all" | "nearest",
): Promise<readonly string[]> {
  const startMs = performance.now();
  const found = new Set<string>();
  const cleanUp: (() => unknown)[] = [];
  await new Promise((resolve) => {
    // Responses that arrived while this process was busy are read before the wait ends.
    const endAfter = (ms: number) =>
      cleanUp.push(later(ms, () => setImmediate(resolve, undefined)));
    const probes = addresses.map(async (address) => {
      const socket = new Socket();
      cleanUp.push(() => socket.destroy());
      await probe(socket, address);
      found.add(address);
      const tookMs = performance.now() - startMs;
      if (which === "nearest") endAfter(tolerance.ms + tolerance.fraction * tookMs);
    });
    endAfter(silentAfterMs);
    void Promise.allSettled(probes).then(resolve);
  });
  for (const step of cleanUp) step();
  return addresses.filter((address) => found.has(address));
}

export async function nearestFirst(addresses: readonly string[]): Promise<readonly string[]> {
  if (addresses.length < 2) return addresses;
  return [...new Set([...(await responding(addresses, "nearest")), ...addresses])];
}

function probe(socket: Socket, address: string): Promise<void> {
  return new Promise((resolve, reject) => {
    socket.on("end", resolve).on("error", (error: NodeJS.ErrnoException) => {
      // Some proxies close a connection by resetting it.
      if (error.code === "ECONNRESET") resolve();
      else reject(error);
    });
    socket.connect(hostAndPort(address)).end().resume();
  });
}
