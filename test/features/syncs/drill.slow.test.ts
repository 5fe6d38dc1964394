// A sync through a restore and the loss of its region, with each node in a process of its own.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "mocha";
import { variablesIn } from "../../../src/base/env-file.ts";
import { fourFreePorts } from "../../cli/dev-node.ts";
import { baseEnvironment, holdfastProgram, runHoldfast } from "../../cli/run-holdfast.ts";
import { Server } from "../../support/server-machine.ts";
import { temporaryFolder, type TemporaryFolder } from "../../support/temporary-folder.ts";
import { until } from "../../support/waiting.ts";
import { GitHubStandIn } from "./stand-ins/github.ts";
import { serve, type Served } from "./stand-ins/stand-in.ts";

interface Node {
  readonly server: Server;
  readonly environment: Record<string, string>;
}

async function type({ environment }: Node, line: string, { exitCode = 0, stdin = "" } = {}) {
  const run = await runHoldfast(line.split(" "), { environment, stdin });
  assert.equal(run.exitCode, exitCode, `${line}: ${run.stdout}${run.stderr}`);
  return run.stdout + run.stderr;
}

describe("a sync in a disaster", () => {
  const github = new GitHubStandIn();
  /** Only the backup has this credential, so it tells the copy's requests from all others. */
  const backedUp = github.credential;
  const named = "actions -e shop/prod/";
  const servers: Server[] = [];
  let folder: TemporaryFolder;
  let served: Served;
  let primary: Node;
  let standby: Node;
  let copy: Node;

  const countOfCopy = (): number =>
    served.requests.filter(({ headers }) => headers["authorization"]?.includes(backedUp)).length;

  async function start(name: string, line: string): Promise<Node> {
    const dataDir = join(folder.path, name);
    const place = ["--data-dir", dataDir, "--advertise", `127.0.0.1:${await fourFreePorts()}`];
    const words = [holdfastProgram, "server", ...line.split(" "), ...place, "--dev"];
    const server = new Server(spawn(process.execPath, words, { env: baseEnvironment }));
    servers.push(server);
    await server.ready();
    const environment = variablesIn(readFileSync(join(dataDir, "admin.env"), "utf8"));
    return { server, environment: { ...environment } };
  }

  before(async () => {
    folder = await temporaryFolder();
    served = await serve(github);
    [primary, standby] = await Promise.all([
      start("primary", "dev --region us-east-1"),
      start("standby", "dev --region eu-west-1"),
    ]);
    const [trusted, backup] = [join(folder.path, "ca.pem"), join(folder.path, "backup.hfb")];
    writeFileSync(trusted, served.ca);
    await type(primary, "env create shop/prod/ --yes");
    await type(primary, "set -e shop/prod/ A=backed-up");
    await type(primary, `sync allow github:acme --url ${served.url} --trust ${trusted}`);
    const to = `--to ${github.destination} --url ${served.url}`;
    await type(primary, `sync create ${named} ${to} --credential-file - --yes`, {
      stdin: backedUp,
    });
    await type(primary, `backup create ${backup}`);
    github.credential = "the_second_token";
    const update = `sync update ${named} --credential-file - --yes`;
    await type(primary, update, { stdin: github.credential });
    served.requests.length = 0;
    copy = await start("copy", `restore ${backup} --key-file ${folder.path}/primary/unseal.key`);
  });

  after(async () => {
    await Promise.all(servers.map((server) => server.stop("SIGKILL")));
    await served[Symbol.asyncDispose]();
    await folder[Symbol.asyncDispose]();
  });

  it("is paused in a restored copy, also after cluster resume", async () => {
    assert.match(await type(copy, "sync list"), /is paused. This region was recovered/);
    await type(copy, "cluster resume --yes");
    await type(copy, "set -e shop/prod/ A=of-the-drill");
    assert.match(await type(copy, `sync run ${named}`, { exitCode: 1 }), /recovered/);
  });

  it("delivers the next change from the standby once the primary is killed", async () => {
    const invitation = await runHoldfast(["region", "invite", "--standby"], primary);
    await type(standby, `region join ${invitation.stdout.trim()} --yes`);
    standby.environment["HOLDFAST_TOKEN"] = String(primary.environment["HOLDFAST_TOKEN"]);
    assert.match(await type(standby, "sync list"), /not checked/);

    await primary.server.stop("SIGKILL");
    await type(standby, "region failover --to eu-west-1 --yes");
    await type(standby, "set -e shop/prod/ A=after-the-failover");

    await until("the change arrives", () => github.values().get("A") === "after-the-failover");
    assert.match(await type(standby, `sync run ${named}`), /is current/);
  });

  // The standby has waited as long as the copy's new leader would before its first request.
  it("has sent no request from the copy, which can reach the destination", async () => {
    assert.equal(countOfCopy(), 0);
    assert.match(await type(copy, `sync resume ${named} --dry-run`, { exitCode: 1 }), /HTTP 401/);
    assert.equal(countOfCopy(), 1);
  });
});
