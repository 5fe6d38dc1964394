// Frames of HTTP/2 into our own server, without a socket: many more than over the wire.
import { Duplex } from "node:stream";
import { testServer } from "../core/transport/http2/far-end.ts";
import { mutateBytes } from "./byte-mutator.ts";
import { Finding, type Verdict } from "./finding.ts";
import type { FuzzInput, Target } from "./target.ts";
import { callSeeds, frames } from "./wire-inputs.ts";

const seeds = callSeeds("/test.Test/Echo");

export const framesTarget: Target = {
  name: "frames",
  make: (chance) => {
    const seed = chance.pick(seeds);
    const donor = chance.pick(seeds);
    const bytes = chance.once(20) ? seed : mutateBytes(seed, chance, { donor, words: frames });
    return { label: "connection", bytes };
  },
  open: async () => {
    const server = testServer();
    return {
      run: async ({ bytes }: FuzzInput): Promise<Verdict> => {
        const written: Buffer[] = [];
        const socket = new Duplex({
          read: () => undefined,
          write: (chunk: Buffer, _encoding, callback) => {
            written.push(chunk);
            callback();
          },
        });
        server.injectConnection(socket);
        try {
          socket.emit("data", Buffer.from(bytes));
        } catch (error) {
          throw new Finding(`it throws ${String(error)}`, { cause: error });
        }
        // What was answered is written at the end of the turn.
        await new Promise(setImmediate);
        socket.destroy();
        return verdictOf(Buffer.concat(written));
      },
    };
  },
};

/** How the connection has ended, if it has, or what came of the last call. */
function verdictOf(answer: Buffer): Verdict {
  let verdict = "nothing";
  for (let at = 0; at < answer.length;) {
    const length = answer.readUIntBE(at, 3);
    const type = answer[at + 3];
    if (at + 9 + length > answer.length) throw new Finding("a frame of the answer is cut off");
    if (type === 7) return `connection ${answer.readUInt32BE(at + 13)}`;
    if (type === 3) verdict = `stream ${answer.readUInt32BE(at + 9)}`;
    if (type === 1) verdict = "answered";
    at += 9 + length;
  }
  return verdict;
}
