// What a whole node does by itself, or says, so that it needs no attention.
import assert from "node:assert/strict";
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "mocha";
import { dayMs } from "../../src/core/secrets/limits.ts";
import { describeFailure } from "../../src/node/exit.ts";
import { startDevNode, type DevNode } from "../cli/dev-node.ts";
import { runHoldfast } from "../cli/run-holdfast.ts";
import { MovableClock } from "../support/movable-clock.ts";
import { temporaryFolder, type TemporaryFolder } from "../support/temporary-folder.ts";
import { until } from "../support/waiting.ts";

describe("an unattended node", () => {
  const clock = new MovableClock();
  let folder: TemporaryFolder;
  let node: DevNode;
  const at = (name: string) => join(folder.path, name);
  const runs = () => readFileSync(at("runs"), "utf8").length;

  before(async () => {
    folder = await temporaryFolder();
    writeFileSync(at("credential"), "");
    const program = ["sh", "-c", `printf x >>${at("runs")}; test -f ${at("credential")} && cat`];
    const audit = { directory: "audit", keptMiB: 4 };
    node = await startDevNode({
      clock,
      settings: { unseal: [{ kind: "command", program }], audit },
    });
  });

  after(async () => {
    await node[Symbol.asyncDispose]();
    await folder[Symbol.asyncDispose]();
  });

  const doctor = () => runHoldfast(["doctor"], { environment: node.environment });
  const unsealing = async () =>
    (await node.client.checkHealth()).findings.find(({ check }) => check === "unsealing")?.status;

  it("does not run its key program for each look at its health", async () => {
    await until("it has been tested", async () => (await unsealing()) === "ok");
    clock.advance(600_000);
    const before = runs();

    await unsealing();

    assert.equal(runs(), before);
  });

  it("runs its key program when doctor asks, and warns if it fails", async () => {
    rmSync(at("credential"));

    const { stdout, exitCode } = await doctor();

    assert.match(stdout, /^warning +unsealing .* its key program does not return the unseal key/m);
    assert.equal(exitCode, 0);
  });

  it("notices within minutes that its key program works again", async () => {
    writeFileSync(at("credential"), "");

    clock.advance(301_000);

    await until("it passes", async () => (await unsealing()) === "ok");
  });

  it("runs its key program once a day without being asked", async () => {
    const before = runs();

    clock.advance(dayMs);

    await until("it has run", () => runs() > before);
  });

  it("writes a managed certificate again when its file is lost", async () => {
    const file = join(node.folder, "node/tls/server.pem");
    rmSync(file);

    clock.advance(60_000);

    await until("the file is back", () => existsSync(file));
  });

  it("says how long a time its audit log covers", async () => {
    assert.match((await doctor()).stdout, /^ok +audit .* The log covers the last 24 h\./m);
  });

  it("applies audit.keptMiB without waiting for a file to fill", async () => {
    const directory = join(node.folder, "node/audit");
    const [current = ""] = readdirSync(directory);
    const older = ["0", "00"].map((zeros) => current.replace("00000001", `00000000${zeros}`));
    for (const name of older) writeFileSync(join(directory, name), Buffer.alloc(5_000_000));

    clock.advance(5_000);

    await until("one is deleted", () => readdirSync(directory).length === 2);
  });

  it("says how much space the audit files of an earlier node ID take", async () => {
    const file = join(node.folder, "node/audit/audit-earlier-00000001.jsonl");
    writeFileSync(file, Buffer.alloc(3_000_000));

    clock.advance(5_000);

    await until("doctor says so", async () => (await doctor()).stdout.includes("3 MiB of other"));
  });

  async function warningFor(lifetime: string, ageDays = 0): Promise<string> {
    const created = await node.holdfast(`access token create user/admin --for ${lifetime} -o json`);
    const { Token } = JSON.parse(created) as { Token: string };
    const environment = { ...node.environment, HOLDFAST_TOKEN: Token };
    clock.advance(ageDays * 86_400_000);
    const { exitCode, stderr } = await runHoldfast(["status"], { environment });
    assert.equal(exitCode, 0);
    return stderr;
  }

  it("has a command say once that its token has less than seven days left", async () => {
    assert.equal((await warningFor("32d", 25.5)).match(/The token in use expires at/g)?.length, 1);
  });

  it("has a command say nothing of a token with more than seven days left", async () => {
    assert.doesNotMatch(await warningFor("32d", 24.5), /expires/);
  });

  it("has a command say nothing of a new token that lasts an hour", async () => {
    assert.doesNotMatch(await warningFor("1h"), /expires/);
  });
});

describe("a node that cannot start", () => {
  it("says what to do about a full disk", () => {
    const cause = Object.assign(new Error("ENOSPC: no space left on device"), { code: "ENOSPC" });

    assert.match(describeFailure(new Error("Cannot write", { cause })), /disk is full.*Enlarge/);
  });
});
