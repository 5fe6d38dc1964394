// A lead moves an application to a new name, and follows each piece of advice.
import assert from "node:assert/strict";
import { after, before, beforeEach, describe, it } from "mocha";
import { startDevNode, type DevNode } from "../../cli/dev-node.ts";
import { Workspace } from "../../cli/environment/workspace.ts";
import { storeAll } from "../../support/defined-environment.ts";

describe("retiring an application", () => {
  let node: DevNode;
  let admin: Workspace;
  let lead: Workspace;
  let app: string;

  async function member(name: string, level: string, prefix: string): Promise<Workspace> {
    const principal = `user/${name}-${app}`;
    await node.client.createPrincipal({ principal });
    await node.client.putGrant({ holder: principal, level, prefix });
    return new Workspace(node, admin.root, (await node.client.createToken({ principal })).token);
  }

  before(async () => (node = await startDevNode()));
  after(() => node[Symbol.asyncDispose]());
  beforeEach(async () => {
    admin = new Workspace(node);
    ({ app } = admin);
    lead = await member("lead", "own", `${app}/`);
    await storeAll(node.client, { [`${app}/prod/KEY`]: "key", [`${app}/prod/.environment`]: {} });
  });

  it("follows a move, in which settings and previews survive", async () => {
    await storeAll(node.client, {
      [`${app}/previews/1/.environment`]: { include: [`${app}/prod/`] },
    });
    await lead.typed("set -e APP/prod/ PORT=80 URL={{holdfast:APP/prod/PORT}}");
    await node.client.putGrant({ holder: `user/lead-${app}`, level: "own", prefix: `${app}-2/` });
    await member("viewer", "read", `${app}-2/previews/`);
    assert.match(
      await lead.typed("setup APP-2 --like APP --yes"),
      /Not copied: .*tokens and webhooks/,
    );

    const output = await lead.typed("copy APP/ APP-2/ --yes --override-protection");

    assert.doesNotMatch(output, /--with-tags|--share|access grant/);
    assert.match(output, /should refer to APP-2\/prod\/PORT/);
    await lead.typed("set -e APP-2/prod/ URL={{holdfast:./PORT}} --yes");
    await lead.typed(
      /instead, run "holdfast (.*?)"/.exec(output)?.[1] ?? assert.fail(output),
      "y\n",
      "yes\n",
    );
    await lead.typed("retire APP --yes");
    assert.match(await lead.typed("list -e APP-2/previews/1/"), /PORT +80/);
  });
});
