// `cluster make-administrator`, in a region whose administrator has long been at work.
import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, describe, it } from "mocha";
import { variablesIn } from "../../src/base/env-file.ts";
import { HoldfastClient } from "../../src/client/client.ts";
import { optionsFromEnvironment } from "../../src/client/environment.ts";
import { refuseCall } from "../../src/contract/errors/errors.ts";
import {
  administratorCredentials,
  regionCredentials,
} from "../../src/core/api/auth/credentials.ts";
import { changeRecords } from "../../src/core/services/change-records.ts";
import { nodeCaller } from "../../src/core/services/node-caller.ts";
import { identityHomeId, recordTables } from "../../src/core/storage/codecs/record-tables.ts";
import { nodeId } from "../../src/base/ids.ts";
import { loadAdministrator, loadConfiguration } from "../../src/node/config/config.ts";
import { makeAdministrator } from "../../src/node/offline/make-administrator.ts";
import { RecoveryToken } from "../../src/node/recovery-token.ts";
import { startDevNode, type DevNode } from "../cli/dev-node.ts";
import { runHoldfast, type Run } from "../cli/run-holdfast.ts";
import { MovableClock } from "../support/movable-clock.ts";
import { hangMs } from "../support/waiting.ts";

const account = "000000000000";

describe("cluster make-administrator", () => {
  const clock = new MovableClock();
  const clients: HoldfastClient[] = [];
  let node: DevNode;
  let dataDir: string;

  before(async () => {
    node = await startDevNode({ clock });
    dataDir = join(node.folder, "node");
    await node.client.createSecret({ name: "app/db", secretString: "s3cret" });
    // This ends the one-time credentials with which the region began.
    await node.user("ci");
  });

  after(async () => {
    for (const client of clients) client.close();
    await node[Symbol.asyncDispose]();
  });

  const run = (...args: string[]): Promise<Run> =>
    runHoldfast(["cluster", "make-administrator", ...args], {});

  /** A client that has nothing but what the command printed. */
  async function getBackIn(): Promise<HoldfastClient> {
    const { exitCode, stdout, stderr } = await run("--data-dir", dataDir);
    assert.equal(exitCode, 0, stderr);
    const options = optionsFromEnvironment(variablesIn(stdout));
    const client = new HoldfastClient({ ...options, deadlineMs: hangMs });
    clients.push(client);
    return client;
  }

  it("writes a file whose token works although an administrator took over earlier", async () => {
    const file = join(node.folder, "administrator.json");
    const { facts } = await makeAdministrator({ file, account });
    const token = String(facts.find(([name]) => name === "token")?.[2]);
    const { keys, access } = node.services;
    const administrator = administratorCredentials({ ...loadAdministrator(file), account });
    const store = regionCredentials({ administrator, known: access.known, keys, account, clock });

    assert.equal(store.bearerToken(token)?.kind, "administrator");
  });

  it("gives a token that cannot read values", async () => {
    const operator = await getBackIn();

    await assert.rejects(operator.getSecretValue({ secretId: "app/db" }), {
      code: "access_denied",
    });
  });

  it("gives a token that cannot be exchanged for a console credential", async () => {
    const operator = await getBackIn();

    await assert.rejects(operator.createConsoleLink(), { code: "console_recovery_token" });
  });

  it("records the token's issue and its use under the node's operator", async () => {
    const operator = await getBackIn();
    await operator.createPrincipal({ principal: "user/rescued" });

    const { records } = await operator.searchAudit({});

    const named = (name: string) => records.find(({ json }) => json?.includes(`"${name}"`))?.json;
    assert.match(named("MakeAdministrator") ?? "", /user\/operator@us-east-1-n1/);
    assert.match(named("CreatePrincipal") ?? "", /user\/operator@us-east-1-n1/);
  });

  it("gives no token if that cannot be recorded", async () => {
    const { group, keys } = node.services;
    const recoveryToken = new RecoveryToken({
      configuration: loadConfiguration(join(dataDir, "config.json")),
      clock,
      view: group.view,
      trail: { recordFirst: () => Promise.reject(refuseCall("audit_unavailable", {})) },
    });

    assert.equal((await recoveryToken.issue(keys)).kind, "refused");
  });

  it("names the file of --tls-ca for a server certificate of the operator's own", async () => {
    const { group, keys } = node.services;
    const { tls, ...rest } = loadConfiguration(join(dataDir, "config.json"));
    const recoveryToken = new RecoveryToken({
      configuration: { ...rest, tls: { ...tls, server: { ...tls.server, managed: false } } },
      serverCaFile: "company-ca.pem",
      clock,
      view: group.view,
      trail: { recordFirst: () => Promise.resolve() },
    });

    const issued = await recoveryToken.issue(keys);

    assert.equal(issued.kind === "administrator" && issued.caFile, "company-ca.pem");
  });

  it("ends the previous token", async () => {
    const first = await getBackIn();
    await getBackIn();

    await assert.rejects(first.listMembers(), { code: "unrecognized_client" });
  });

  it("gives a token that ends after an hour", async () => {
    const operator = await getBackIn();
    await operator.listMembers();

    clock.advance(3_600_000);

    await assert.rejects(operator.listMembers(), { code: "unrecognized_client" });
  });

  it("works after the administrator was deleted", async () => {
    await (await getBackIn()).deletePrincipal({ principal: "user/admin" });
    await assert.rejects(node.client.listMembers(), { code: "unrecognized_client" });

    const operator = await getBackIn();

    assert.match((await operator.createToken({ principal: "user/ci" })).token ?? "", /^hft_/);
  });

  it("names the region whose identities this one follows", async () => {
    const { services } = node;
    const deadlineMs = clock.monotonicMs() + hangMs;
    const caller = nodeCaller(services, nodeId("us-east-1-n1"), { deadlineMs });
    const home = { ...recordTables.identityHome.decode(new Uint8Array()), region: "eu-west-1" };
    await changeRecords({ deps: services, caller }, (records) => {
      records.put(recordTables.identityHome, identityHomeId, home);
    });

    const { stderr } = await run("--data-dir", dataDir);

    assert.match(stderr, /Run this command on a node of eu-west-1.*\n.*region failover/);
  });

  it("tells the operator of a sealed node to unseal it", async () => {
    await runHoldfast(["seal", "--data-dir", dataDir], {});

    const { exitCode, stdout, stderr } = await run("--data-dir", dataDir);

    assert.deepEqual([exitCode, stdout], [1, ""]);
    assert.match(stderr, /sealed.*holdfast unseal/);
  });

  it("says whose command it is if the socket's directory cannot be entered", async () => {
    const socket = join(dataDir, "config.json", "operator", "node.sock");

    const { stdout, stderr } = await run("--socket", socket);

    assert.equal(stdout, "");
    assert.match(stderr, /^Cannot reach .*run this as its user or as root/);
  });

  for (const [line, message] of [
    ["", /No node was specified/],
    ["a.json", /needs --account/],
    [`--data-dir d --account ${account}`, /--account needs a file/],
    [`a.json --data-dir d --account ${account}`, /not both/],
  ] as const) {
    it(`rejects the arguments "${line}"`, async () => {
      const { exitCode, stderr } = await run(...line.split(" ").filter(Boolean));

      assert.equal(exitCode, 2);
      assert.match(stderr, message);
    });
  }
});
