import { after, before, describe, it } from "mocha";
import { startDevNode, type DevNode } from "../../../cli/dev-node.ts";
import { seeds } from "./generator.ts";
import { compareResolvers } from "./one-resolver.ts";

describe("every way to give a program a random environment", () => {
  let node: DevNode;
  before(async () => {
    node = await startDevNode();
  });
  after(() => node[Symbol.asyncDispose]());

  for (const seed of seeds(12)) {
    it(`agrees with the server's read, with SEED=${seed}`, () =>
      compareResolvers(node, seed, { callers: 2, processes: 0.1 }));
  }
});
