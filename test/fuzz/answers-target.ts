// Frames of HTTP/2 into our own client: they may cost it the connection, and nothing else.
import { answered, noSettings, ScriptedServer } from "../core/http2/scripted-server.ts";
import { join, mutateBytes } from "./byte-mutator.ts";
import { Finding } from "./finding.ts";
import type { Target } from "./target.ts";
import { frames } from "./wire-inputs.ts";

const seeds = ["", "db", "x".repeat(100)].map((text) => join(answered(1, text), answered(3, text)));

export const answersTarget: Target = {
  name: "answers",
  make: (chance) => {
    const donor = chance.pick(seeds);
    return {
      label: "connection",
      bytes: mutateBytes(chance.pick(seeds), chance, { donor, words: frames }),
    };
  },
  open: async () => ({
    run: async ({ bytes }) => {
      const server = new ScriptedServer();
      server.call();
      server.call({ shape: "stream" });
      await server.say(noSettings);
      try {
        await server.say(bytes);
      } catch (error) {
        throw new Finding(`it throws ${String(error)}`, { cause: error });
      }
      server.client.close();
      if (server.endings.length !== 2) throw new Finding("a call does not end exactly once");
      return server.endings.join(" and ");
    },
  }),
};
