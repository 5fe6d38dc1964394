// A region on 0.8.0 and one on this build exchange nothing, and each of them says what to do.

import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, describe, it } from "mocha";
import { HoldfastClient } from "../../src/client/client.ts";
import { optionsFromEnvironment } from "../../src/client/environment.ts";
import { holdfastProgram } from "../cli/run-holdfast.ts";
import { temporaryFolder, type TemporaryFolder } from "../support/temporary-folder.ts";
import { until } from "../support/waiting.ts";
import { ownHost, startNode, type InitializedNode } from "./initialized-node.ts";
import { primaryRegion, replicaRegion, runCli } from "./observations.ts";
import { hasReleasedCommit, releasedBuild } from "./released-build.ts";

let released: string;
let ReleasedClient: typeof HoldfastClient;

/** A region of one node, which can be restarted with another build. */
class Region {
  readonly name: string;
  /** Replaces its own administrator's token, once it follows another region. */
  token: string | undefined;
  readonly #directory: string;
  readonly #host: string;
  #cli = "";
  #node: InitializedNode | undefined;

  constructor(name: string, folder: string, host: string) {
    this.name = name;
    this.#directory = join(folder, name);
    this.#host = host;
  }

  async start(cli: string): Promise<void> {
    await this.stop();
    const init = ["init", "--region", this.name, "--advertise", this.#host];
    this.#cli = cli;
    this.#node = await startNode(cli, this.#directory, init);
  }

  async stop(): Promise<void> {
    await this.#node?.[Symbol.asyncDispose]();
    this.#node = undefined;
  }

  environment(): Readonly<Record<string, string>> {
    const own = this.#node?.environment();
    return { ...own, ...(this.token !== undefined && { HOLDFAST_TOKEN: this.token }) };
  }

  /** Runs the command of the region's own build. */
  holdfast(line: string): Promise<Record<string, unknown>> {
    return runCli(this.#cli, line.split(" "), this.environment());
  }

  /** Returns what the command prints, whatever its exit code is. */
  printed(line: string): Promise<string> {
    return this.holdfast(line).then(JSON.stringify, (error: unknown) => {
      const { stdout, stderr } = error as Readonly<Record<"stdout" | "stderr", string>>;
      return stdout + stderr;
    });
  }

  async links(): Promise<readonly (string | undefined)[]> {
    using client = this.#connect();
    return (await client.listRegions({})).regions.map(({ region }) => region);
  }

  async put(secretString: string): Promise<void> {
    using client = this.#connect();
    const changes = [{ name: "app/a", action: "put", versions: [{ secretString }] }];
    await client.changeSecrets({ changes });
  }

  async value(): Promise<string | undefined> {
    using client = this.#connect();
    const response = await client.getSecretValue({ secretId: "app/a" }).catch(() => undefined);
    return response?.secretString;
  }

  untilHas(expected: string): Promise<void> {
    return until(`${this.name} has ${expected}`, async () => (await this.value()) === expected);
  }

  #connect(): HoldfastClient {
    // This build's library refuses a server on 0.8.0.
    const Client = this.#cli === released ? ReleasedClient : HoldfastClient;
    return new Client(optionsFromEnvironment(this.environment()));
  }
}

let primary: Region;
let standby: Region;

function wayForward({ name }: Region): RegExp {
  return new RegExp(`Upgrade every node of ${name} to 0\\.9\\.0 first.*or stop every node there`);
}

/** Its tests build on each other, and begin with two regions that are not started yet. */
function describePair(title: string, tests: () => void): void {
  describe(title, function () {
    this.bail(true);
    let folder: TemporaryFolder | undefined;

    before(async function () {
      if (!hasReleasedCommit("0.8.0")) {
        console.warn("      not run: the commit of 0.8.0 is missing: git fetch --unshallow");
        this.skip();
      }
      ({ cli: released, HoldfastClient: ReleasedClient } = await releasedBuild("0.8.0"));
      folder = await temporaryFolder();
      primary = new Region(primaryRegion, folder.path, ownHost(23));
      standby = new Region(replicaRegion, folder.path, ownHost(24));
    });

    after(async () => {
      if (folder === undefined) return;
      await Promise.all([primary.stop(), standby.stop()]);
      await folder[Symbol.asyncDispose]();
    });

    tests();
  });
}

async function joinCommand(): Promise<string> {
  const { Ticket } = await primary.holdfast("region invite --standby");
  return `region join ${String(Ticket)} --yes`;
}

/** Links two regions on 0.8.0, and replicates one secret. */
async function startOlderPair(): Promise<void> {
  await Promise.all([primary.start(released), standby.start(released)]);
  await primary.put("first");
  await standby.holdfast(await joinCommand());
  standby.token = primary.environment()["HOLDFAST_TOKEN"];
  await standby.untilHas("first");
}

async function untilBothExplain(older: Region): Promise<void> {
  for (const region of [primary, standby]) {
    for (const line of ["region status", "doctor"]) {
      await until(`${line} in ${region.name} names the way forward`, async () =>
        wayForward(older).test(await region.printed(line)),
      );
    }
  }
}

describePair("a region on 0.8.0 that joins this build", () => {
  it("is refused, and neither region is linked", async () => {
    await Promise.all([primary.start(holdfastProgram), standby.start(released)]);

    await assert.rejects(standby.holdfast(await joinCommand()), wayForward(standby));

    assert.deepEqual([await primary.links(), await standby.links()], [[], []]);
  });
});

describePair("a region on 0.8.0 that invites this build", () => {
  let command: string;

  it("is refused, and the joining region stays as it was", async () => {
    await Promise.all([primary.start(released), standby.start(holdfastProgram)]);
    await primary.put("first");
    command = await joinCommand();

    await assert.rejects(standby.holdfast(command), wayForward(primary));

    assert.deepEqual(await standby.links(), []);
  });

  it("gets its standby by the same command after its upgrade", async () => {
    await primary.start(holdfastProgram);

    await standby.holdfast(command);

    standby.token = primary.environment()["HOLDFAST_TOKEN"];
    await standby.untilHas("first");
  });
});

describePair("a pair on 0.8.0 whose primary is upgraded first", () => {
  it("stops replicating, and both regions say why", async () => {
    await startOlderPair();
    await primary.start(holdfastProgram);
    await primary.put("second");

    await untilBothExplain(standby);

    assert.equal(await standby.value(), "first");
  });

  it("refuses a switchover", async () => {
    const switchover = primary.holdfast(`region switchover --to ${standby.name} --yes`);

    await assert.rejects(switchover, wayForward(standby));
  });

  it("resumes by itself once the standby is upgraded", async () => {
    await standby.start(holdfastProgram);

    await standby.untilHas("second");
  });
});

describePair("a pair on 0.8.0 whose standby is upgraded first", () => {
  it("stops replicating, and both regions say why", async () => {
    await startOlderPair();
    await standby.start(holdfastProgram);
    await primary.put("unreplicated");

    await untilBothExplain(primary);

    assert.equal(await standby.value(), "first");
  });

  it("fails over when the primary is lost", async () => {
    await primary.stop();

    await standby.holdfast(`region failover --to ${standby.name} --yes`);

    await standby.put("second");
  });

  it("refuses a failback while the primary still runs 0.8.0", async () => {
    await primary.start(released);

    await assert.rejects(standby.holdfast("region failback --yes"), wayForward(primary));

    assert.equal(await standby.value(), "second");
  });

  it("fails back once the primary is upgraded, which retains its write as an orphan", async () => {
    await primary.start(holdfastProgram);
    await primary.untilHas("second");
    assert.match(await primary.printed("region orphans list"), /app\/a/);

    await standby.printed("region failback --yes");

    await primary.put("third");
    await standby.untilHas("third");
  });
});
