// This release's command and library against real servers of the two releases before it.
import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, describe, it } from "mocha";
import { HoldfastClient, optionsFromEnvironment } from "../../src/client/client.ts";
import { fourFreePorts } from "../cli/dev-node.ts";
import { runHoldfast, type Run } from "../cli/run-holdfast.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { startNode } from "./initialized-node.ts";
import { hasReleasedCommit, releasedBuild, type Version } from "./released-build.ts";

const secretId = "shop/db";
const refusal = /older than 0\.9\.0.*Upgrade every node to 0\.9\.0 first.*stop every node/;

interface ReleasedServer {
  /** The library of the server's own release. */
  own: HoldfastClient;
  client: HoldfastClient;
  run: (...args: readonly string[]) => Promise<Run>;
}

function describeServer(version: Version, tests: (server: ReleasedServer) => void): void {
  (hasReleasedCommit(version) ? describe : describe.skip)(`a server of ${version}`, () => {
    const server = {} as ReleasedServer;
    const resources = new AsyncDisposableStack();

    before(async () => {
      const released = await releasedBuild(version);
      const directory = join(resources.use(await temporaryFolder()).path, "node");
      const args = ["dev", "--advertise", `127.0.0.1:${await fourFreePorts()}`];
      const environment = resources
        .use(await startNode(released.cli, directory, args))
        .environment();
      const options = optionsFromEnvironment(environment);
      server.own = resources.use(new released.HoldfastClient(options));
      server.client = resources.use(new HoldfastClient(options));
      server.run = (...words) => runHoldfast(words, { environment, stdin: "second" });
      await server.own.createSecret({ name: secretId, secretString: "first" });
    });

    after(() => resources.disposeAsync());

    tests(server);
  });
}

describeServer("0.8.0", (server) => {
  const error = { code: "server_too_old", message: refusal };

  async function assertUnchanged(): Promise<void> {
    const { secretList } = await server.own.listSecrets({});
    const { versions } = await server.own.listSecretVersionIds({ secretId });
    assert.deepEqual(
      secretList.map(({ name }) => name),
      [secretId],
    );
    assert.equal(versions.length, 1);
  }

  it("is refused for a read of the library", async () => {
    await assert.rejects(server.client.getSecretValue({ secretId }), error);
  });

  it("is refused for an operation that it lacks", async () => {
    await assert.rejects(server.client.listSyncs({}), error);
  });

  it("is refused for a write of the library, and nothing is changed", async () => {
    await assert.rejects(server.client.putSecretValue({ secretId, secretString: "second" }), error);
    await assertUnchanged();
  });

  for (const line of [
    `secret get ${secretId}`,
    "run -e shop/ -- sh -c env",
    `secret put ${secretId} --value-stdin`,
    "set -e shop/dev/ PORT=80 --yes",
  ]) {
    it(`is refused for "${line}", and nothing is changed`, async () => {
      const { exitCode, stdout, stderr } = await server.run(...line.split(" "));
      assert.match(stderr, refusal);
      assert.doesNotMatch(stderr, /This command.*may be too old/);
      assert.notEqual(exitCode, 0);
      assert.equal(stdout, "");
      await assertUnchanged();
    });
  }

  it("is named by doctor, which does not blame the token", async () => {
    const { exitCode, stdout, stderr } = await server.run("doctor");
    assert.equal(stdout.match(/older than 0\.9\.0/g)?.length, 1);
    assert.match(stdout, /^error +versions /m);
    assert.doesNotMatch(stdout + stderr, /HOLDFAST_TOKEN/);
    assert.equal(exitCode, 1);
  });

  it("shows its version in the status", async () => {
    const { exitCode, stdout, stderr } = await server.run("status");
    assert.match(stdout, /\b0\.8\.0\b/);
    assert.match(stdout + stderr, refusal);
    assert.equal(exitCode, 0);
  });
});

describeServer("0.9.0", (server) => {
  it("serves the library", async () => {
    await server.client.createSecret({ name: "shop/mail", secretString: "mail" });
    const { secretString } = await server.client.getSecretValue({ secretId: "shop/mail" });
    assert.equal(secretString, "mail");
  });

  it("serves the command", async () => {
    assert.equal((await server.run("secret", "put", secretId, "--value-stdin")).exitCode, 0);
    assert.match((await server.run("secret", "get", secretId)).stdout, /second/);
  });
});
