// The runbook for lost administrator credentials, run as it is written on the installed package.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import type { Machine } from "../support/server-machine.ts";
import { eventually } from "../support/waiting.ts";
import { scriptOf } from "./runbook-commands.ts";
import { clientOf, useMachines } from "./server-machines.ts";

const page = "lost-administrator.md";

function tokenIn(output: string): string {
  return /hft_\w+/.exec(output)?.[0] ?? assert.fail(output);
}

describe("the runbook for lost administrator credentials", () => {
  const { machine, region, joinTwo } = useMachines();

  /** Follows "Get back in" and the other sections, and returns the token that they create. */
  async function follow(on: Machine, ...headings: readonly string[]): Promise<string> {
    return tokenIn(await on.output(scriptOf(page, "Get back in", ...headings)));
  }

  it("replaces the lost admin.env of a single node", async () => {
    const { first } = await region();
    await first.output("holdfast access create user/ci && rm holdfast/admin.env");
    first.environment["HOLDFAST_TOKEN"] = "";

    first.environment["HOLDFAST_TOKEN"] = await follow(first, "Replace the lost credentials");

    assert.equal(await first.output("holdfast secret get kept --value-only"), "s3cret");
  });

  it("creates an administrator from a follower, whatever became of the last one", async () => {
    const { first } = await region();
    const [{ machine: follower }] = await joinTwo(first);
    // Each round takes away the administrator that the previous one has created.
    const losses = {
      stripped: "access policy detach administer user/admin",
      deleted: "access delete user/stripped",
      disabled: "access disable user/deleted",
    };

    for (const [loss, line] of Object.entries(losses)) {
      await follower.output(`${scriptOf(page, "Get back in")}\nholdfast ${line}`);
      using lockedOut = clientOf(first);
      await assert.rejects(lockedOut.createPrincipal({ principal: `user/after-${loss}` }));

      const script = scriptOf(page, "Get back in", "Create a new administrator");
      const output = await follower.output(script.replaceAll("new-admin", loss));
      first.environment["HOLDFAST_TOKEN"] = tokenIn(output);

      using administrator = clientOf(first);
      await administrator.createPrincipal({ principal: `user/after-${loss}` });
      await assert.rejects(administrator.getSecretValue({ secretId: "kept" }), {
        code: "access_denied",
      });
    }
  });

  it("leads from a standby to its primary, or through a failover if that is down", async () => {
    const { first: primary, server } = await region();
    const standby = machine();
    await standby.start("holdfast server init --region us-east-1").ready();
    standby.loadAdminEnv();
    const [invitation] =
      /hfr_\S+/.exec(await primary.output("holdfast region invite --standby")) ?? [];
    await standby.output(`holdfast region join ${String(invitation)} --yes`);
    const read = "holdfast secret get kept --value-only";

    const { stderr } = await standby.run(scriptOf(page, "Get back in"));
    assert.match(stderr, /Run this command on a node of eu-west-1/);
    standby.environment["HOLDFAST_TOKEN"] = await follow(primary, "Replace the lost credentials");
    await eventually(async () => (await standby.run(read)).stdout === "s3cret");

    await server.stop("SIGKILL");
    standby.environment["HOLDFAST_TOKEN"] = "";
    const steps = ["In a standby region", "Replace the lost credentials"];
    standby.environment["HOLDFAST_TOKEN"] = await follow(standby, ...steps);
    assert.equal(await standby.output(read), "s3cret");
  });
});
