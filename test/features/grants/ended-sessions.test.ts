// A role session ends when the credential that started it is revoked.
import assert from "node:assert/strict";
import { after, before, describe, it } from "mocha";
import { startDevNode, type DevNode } from "../../cli/dev-node.ts";
import { runHoldfast } from "../../cli/run-holdfast.ts";
import { trusting } from "../../core/services/authorization/search/region.ts";
import { MovableClock } from "../../support/movable-clock.ts";

describe("a role session", () => {
  const [principal, iam] = ["user/ci", "arn:aws:iam::000000000000:"];
  const clock = new MovableClock();
  let node: DevNode;

  const run = (HOLDFAST_TOKEN: string, line: string) =>
    runHoldfast(line.split(" "), { environment: { ...node.environment, HOLDFAST_TOKEN } });
  const works = async (token: string) => (await run(token, "access whoami")).exitCode === 0;

  async function assume(role: string, token = ""): Promise<string> {
    const { stdout } = await run(token, `access assume-role ${role} -o json`);
    return (JSON.parse(stdout) as { Token: string }).Token;
  }

  before(async () => {
    node = await startDevNode({ clock });
    await node.client.createPrincipal({ principal });
    for (const [role, trusted] of Object.entries({ first: principal, second: "role/first" })) {
      const trustPolicy = trusting(iam + trusted);
      await node.client.createPrincipal({ principal: `role/${role}`, trustPolicy });
    }
  });
  after(() => node[Symbol.asyncDispose]());

  for (const verb of ["delete", "disable"]) {
    it(`ends with its chain by access token ${verb}, but not that of another token`, async () => {
      const leaked = await node.client.createToken({ principal });
      const session = await assume("first", leaked.token);
      const chained = await assume("second", session);
      const other = await assume("first", (await node.client.createToken({ principal })).token);

      await node.holdfast(`access token ${verb} ${principal} ${leaked.tokenId}`);

      assert.equal(await works(session), false);
      assert.equal(await works(chained), false);
      assert.equal(await works(other), true);
    });
  }

  it("goes on when its token expires", async () => {
    const { token = "" } = await node.client.createToken({ principal, lifetimeSeconds: 60 });
    const session = await assume("first", token);

    clock.advance(61_000);

    assert.equal(await works(token), false);
    assert.equal(await works(session), true);
  });
});
