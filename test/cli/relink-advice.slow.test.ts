import assert from "node:assert/strict";
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, describe, it } from "mocha";
import { temporaryFolder, type TemporaryFolder } from "../support/temporary-folder.ts";
import { until } from "../support/waiting.ts";
import { startDevNode, type DevNode } from "./dev-node.ts";
import { runHoldfast } from "./run-holdfast.ts";

type Shell = Pick<DevNode, "environment">;

describe("the advice to link a region again", () => {
  let nodes: DevNode[] = [];
  let folder: TemporaryFolder;

  beforeEach(async () => {
    folder = await temporaryFolder();
  });

  afterEach(async () => {
    for (const each of nodes) await each[Symbol.asyncDispose]();
    nodes = [];
    await folder[Symbol.asyncDispose]();
  });

  async function start(choices: Parameters<typeof startDevNode>[0] = {}): Promise<DevNode> {
    const node = await startDevNode(choices);
    nodes.push(node);
    return node;
  }

  const run = ({ environment }: Shell, line: string) =>
    runHoldfast(line.split(" "), { environment });

  async function must(shell: Shell, line: string): Promise<string> {
    const { exitCode, stdout, stderr } = await run(shell, line);
    assert.equal(exitCode, 0, `${line}: ${stdout}${stderr}`);
    return stdout.trim();
  }

  async function troubleIn(shell: Shell): Promise<string | undefined> {
    const status = await must(shell, "region status -o json");
    return (JSON.parse(status) as { Regions: { Trouble?: string }[] }).Regions[0]?.Trouble;
  }

  /** Returns the primary, and a shell in the other region, which has a replica of its secret. */
  async function linkRegions(kind: "standby" | "rule"): Promise<[DevNode, Shell]> {
    const america = await start();
    const europe = await start({ region: "eu-west-1" });
    const shell = {
      environment: {
        ...europe.environment,
        HOLDFAST_TOKEN: String(america.environment["HOLDFAST_TOKEN"]),
      },
    };
    await america.client.createSecret({ name: "app/db", secretString: "value" });
    if (kind === "standby") {
      await must(europe, `region join ${await must(america, "region invite --standby")} --yes`);
      return [america, shell];
    }
    await must(europe, `region join ${await must(america, "region invite")}`);
    await must(america, "region identities share eu-west-1");
    await must(europe, "region identities follow us-east-1 --yes");
    await must(america, "region protect --to eu-west-1 --prefix app/");
    return [america, shell];
  }

  /** Stops the region, and starts a new cluster from its backup. */
  async function restore(node: DevNode): Promise<DevNode> {
    const file = join(node.folder, "region.hfb");
    await must(node, `backup create ${file}`);
    const unsealFile = join(folder.path, "unseal.key");
    copyFileSync(join(node.folder, "node", "unseal.key"), unsealFile);
    const restored = await start({ restore: { file, unsealFile } });
    await node[Symbol.asyncDispose]();
    await must(restored, "cluster resume --yes");
    return restored;
  }

  /** Runs the commands that both reports print, sees the finding go, and returns those commands. */
  async function followAdvice(survivor: Shell, other: Shell): Promise<string[]> {
    const commandsIn = (text = ""): string[] =>
      [...text.matchAll(/"holdfast (region (?:invite|join)[^"]*)"/g)].map(([, line]) =>
        String(line),
      );
    await until(
      "status gives advice",
      async () => commandsIn(await troubleIn(survivor)).length > 0,
    );
    const commands = commandsIn(await troubleIn(survivor));
    assert.deepEqual(commandsIn((await run(survivor, "doctor")).stdout), commands);
    const [invite = assert.fail(), join = assert.fail()] = commands;
    await must(other, `${join.replace("TOKEN", await must(survivor, invite))} --yes`);
    await until("the link works", async () => (await troubleIn(survivor)) === undefined);
    await until("the finding goes", async () =>
      /^ok +replication/m.test((await run(survivor, "doctor")).stdout),
    );
    return commands;
  }

  for (const state of ["rebuilt", "restored"] as const) {
    for (const [kind, expected] of [
      ["standby", ["region invite --standby", "region join TOKEN"]],
      ["rule", ["region invite", "region join TOKEN --follow"]],
    ] as const) {
      it(`is "${expected.join('", "')}" for a ${state} primary, after a failover under a ${kind}`, async () => {
        const [america, europe] = await linkRegions(kind);
        const successor = state === "restored" ? await restore(america) : await start();
        await america[Symbol.asyncDispose]();
        await must(europe, "region failover --yes");

        assert.deepEqual(await followAdvice(europe, successor), expected);

        assert.match(await must(europe, "region failback --yes"), /moved to us-east-1: 1/);
      });
    }
  }

  it("is a plain invitation in a standby whose primary is restored without a failover", async () => {
    const [america, europe] = await linkRegions("standby");
    const restored = await restore(america);

    assert.deepEqual(await followAdvice(europe, restored), ["region invite", "region join TOKEN"]);
  });

  it("is to follow for a region that was forgotten, and then rebuilt", async () => {
    const [america, europe] = await linkRegions("standby");
    await america[Symbol.asyncDispose]();
    await must(europe, "region failover --yes");
    await must(europe, "region forget us-east-1 --yes");

    const commands = await followAdvice(europe, await start());

    assert.deepEqual(commands, ["region invite", "region join TOKEN --follow"]);
    assert.match(await must(europe, "region failback --yes"), /moved to us-east-1: 1/);
  });
});
