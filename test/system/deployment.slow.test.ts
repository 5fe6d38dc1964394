// The commands of docs/operate/deployment.md, run from the installed package by an ordinary user.
// Loopback addresses stand in for the machines, and a folder of each for its /var/lib/holdfast.
// One folder stands in for the share /mnt/backups.
import assert from "node:assert/strict";
import { chmodSync, mkdirSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "mocha";
import { nodeOptionsFor } from "../../src/contract/local/node-options.ts";
import { HoldfastClient } from "../../src/client/client.ts";
import { optionsFromEnvironment } from "../../src/client/environment.ts";
import { installedFromTarball, type InstalledPackage } from "../support/installed-package.ts";
import { Machine, type Server } from "../support/server-machine.ts";
import { assertNothingToSteal } from "../support/stolen-volumes.ts";
import { temporaryFolder, type TemporaryFolder } from "../support/temporary-folder.ts";
import { sdkFor } from "./sdk-client.ts";
import { eventually } from "../support/waiting.ts";

describe("docs/operate/deployment.md", function () {
  this.bail(true);

  let installed: InstalledPackage;
  let folder: TemporaryFolder;
  let commands: { readonly host: string; readonly line: string }[];
  const machines = new Map<string, Machine>();
  const running = new Map<string, { readonly line: string; readonly server: Server }>();

  const backups = () => join(folder.path, "backups");

  before(async () => {
    installed = await installedFromTarball();
    folder = await temporaryFolder();
    chmodSync(folder.path, 0o755);
    mkdirSync(backups());
    chmodSync(backups(), 0o777);
    const page = readFileSync(join(installed.folder, "docs/operate/deployment.md"), "utf8");
    commands = [
      ...page.replaceAll("10.0.0.", "127.0.0.").matchAll(/^ *127\.0\.0\.(\d+)\$ (.*)$/gm),
    ].map(([, host = "", line = ""]) => ({ host, line }));
  });

  after(async () => {
    for (const each of machines.values()) await each[Symbol.asyncDispose]();
    await folder[Symbol.asyncDispose]();
  });

  function machine(host: string): Machine {
    const found = machines.get(host) ?? new Machine(join(folder.path, host), installed.bin);
    delete found.environment["HOLDFAST_DEV"];
    machines.set(host, found);
    return found;
  }

  /** Runs the page's next command, and returns what it printed. */
  async function next(expected: RegExp, variables: Record<string, string> = {}): Promise<string> {
    const command = commands.shift();
    assert.ok(command !== undefined);
    assert.match(command.line, expected);
    const at = machine(command.host);
    const line = command.line
      .replaceAll("/var/lib/holdfast", at.dataDir)
      .replace("/mnt/backups", backups());
    Object.assign(at.environment, variables);
    if (line.startsWith("holdfast server ")) return serve(command.host, line);
    if (!/^(\.|export) /.test(line)) return at.output(line);
    for (const entry of (await at.output(`${line} && env -0`)).split("\0").filter(Boolean)) {
      const [name = "", ...value] = entry.split("=");
      at.environment[name] = value.join("=");
    }
    return "";
  }

  async function serve(host: string, line: string): Promise<string> {
    const server = await machine(host).start(line).ready();
    running.set(host, { line, server });
    return server.output;
  }

  const client = () => new HoldfastClient(optionsFromEnvironment(machine("11").environment));

  async function untilVoters(numbers: readonly number[]): Promise<string> {
    using holdfast = client();
    const expected = numbers.map((number) => `us-east-1-n${number} voter true`).join();
    let found = "";
    let leader = "";
    await eventually(
      async () => {
        const listed = await holdfast.listMembers();
        leader = listed.leader ?? "";
        found = listed.members
          .map((m) => `${m.nodeId ?? ""} ${m.standing ?? ""} ${String(m.active)}`)
          .join();
        return found === expected;
      },
      () => found,
    );
    return leader;
  }

  it("creates a region of three voters with three commands", async () => {
    const printed = await next(/server init/);
    const [TOKEN_1 = "", TOKEN_2 = "", ...rest] = machine("11").read("join-tokens").split("\n");
    await Promise.all([next(/server join/, { TOKEN_1 }), next(/server join/, { TOKEN_2 })]);
    await next(/admin\.env/);
    await next(/export/);

    await untilVoters([1, 2, 3]);

    assert.match(await next(/cluster members/), /us-east-1-n3 .* voter/);
    assert.deepEqual(rest, [""]);
    assert.match(printed, /The unseal key is \S+keys\/unseal\.key\. Keep a copy/);
    assert.doesNotMatch(printed, /hf[jt]_/);
    assert.equal(machine("12").read("unseal.key"), machine("11").read("unseal.key"));
    for (const name of ["admin.env", "join-tokens", "unseal.key", "../holdfast/tls/peer.pem"]) {
      const { mode, uid } = statSync(join(machine("11").keyFolder, name));
      assert.equal(mode & 0o777, 0o600, name);
      assert.notEqual(uid, 0);
    }
  });

  it("runs each node with the Node.js options that it needs", async () => {
    const pid = String(running.get("11")?.server.child.pid);

    const node = await machine("11").output(`ps -ww -o args= --ppid ${pid}`);

    assert.ok(node.includes(nodeOptionsFor("").join(" ")), node);
  });

  it("stores and reads secrets through the command line, the AWS SDK and the client", async () => {
    await next(/secret create/);
    assert.match(await next(/secret get/), /s3cret/);
    const { environment } = machine("11");
    const ca = readFileSync(environment["AWS_CA_BUNDLE"] ?? "", "utf8");
    const sdk = sdkFor({ environment, ca }, "https://127.0.0.13:7401");
    using holdfast = client();

    await sdk.call("CreateSecret", { Name: "by-sdk", SecretString: "one" });
    await holdfast.createSecret({ name: "by-client", secretString: "two" });

    assert.equal((await holdfast.getSecretValue({ secretId: "by-sdk" })).secretString, "one");
    assert.equal(
      (await sdk.call("GetSecretValue", { SecretId: "by-client" }))["SecretString"],
      "two",
    );
    sdk.destroy();
  });

  it("leaves no value and no credential to a thief of the data and the backups", async () => {
    const first = machine("11");
    const value = "a-value-that-no-thief-may-find";
    await first.output(`printf ${value} | holdfast secret create sought --value-stdin`);
    await first.output(`holdfast backup create ${join(backups(), "manual.hfb")}`);

    assertNothingToSteal([...["11", "12", "13"].map((host) => machine(host).dataDir), backups()], {
      key: first.read("unseal.key"),
      admin: first.environment,
      secrets: [value, ...first.read("join-tokens").split(/@.*\n/).filter(Boolean)],
    });
    assert.match(await first.output("holdfast doctor"), /^ok +key-storage +No member/m);
  });

  it("restarts a killed leader, and a node that joined, with the same command lines", async () => {
    assert.equal(await untilVoters([1, 2, 3]), "us-east-1-n1");
    const credentials = machine("11").read("admin.env");
    for (const host of ["11", "12"]) {
      const { line = "", server } = running.get(host) ?? {};
      await server?.stop("SIGKILL");

      assert.doesNotMatch(await serve(host, line), /join tokens/);

      await untilVoters([1, 2, 3]);
      const read = `holdfast --endpoint 127.0.0.${host}:7400 secret get app/password --value-only`;
      assert.equal(await machine("11").output(read), "s3cret");
    }
    assert.equal(machine("11").read("admin.env"), credentials);
  });

  it("replaces a dead node by a fourth", async () => {
    await running.get("13")?.server.stop("SIGKILL");

    const [, TOKEN_3 = ""] =
      /holdfast server join (\S+) --data-dir/.exec(await next(/cluster add/)) ?? [];
    await next(/server join/, { TOKEN_3 });
    await next(/cluster replace/);

    await untilVoters([1, 2, 4]);
  });

  it("links a second region", async () => {
    await next(/server init/);
    const [PEERING_TOKEN = ""] = /hfr_\S+/.exec(await next(/region invite/)) ?? [];
    await next(/admin\.env/);
    await next(/region join/, { PEERING_TOKEN });
    machine("21").environment["HOLDFAST_TOKEN"] = machine("11").environment["HOLDFAST_TOKEN"] ?? "";

    const read = "holdfast secret get app/password --value-only";
    await eventually(async () => (await machine("21").run(read)).stdout === "s3cret");
    assert.deepEqual(commands, []);
  });

  it("does not found a second region where the first node lost its whole directory", async () => {
    const { line = "", server } = running.get("11") ?? {};
    assert.equal(await server?.stop(), 0);
    await machine("11").output("rm -r holdfast");
    delete machine("11").environment["NODE_EXTRA_CA_CERTS"];

    const { code, stderr } = await machine("11").run(line);

    assert.match(stderr, /^[^\n]* seems to have lost its data: run "holdfast cluster add[^\n]*\n$/);
    assert.equal(code, 78);
    assert.equal(await machine("11").output("ls holdfast"), "");
  });

  it("founds no region after every data directory is lost, and prints the restore", async () => {
    const { line = "" } = running.get("11") ?? {};
    // The next scheduled backup is hours away, so the remaining nodes get a shorter interval.
    const earlier = readdirSync(backups());
    for (const host of ["12", "14"]) await running.get(host)?.server.stop();
    await Promise.all(
      ["12", "14"].map((host) => serve(host, `${running.get(host)?.line} --backup-every 1s`)),
    );
    const isNew = (name: string) => /_us-east-1_.*hfb$/.test(name) && !earlier.includes(name);
    await eventually(() => readdirSync(backups()).some(isNew));
    for (const { server } of running.values()) await server.stop("SIGKILL");
    for (const each of machines.values()) await each.output("rm -rf holdfast");

    const { code, stderr } = await machine("11").run(line);

    assert.equal(code, 78);
    const [, restore = ""] =
      /"(holdfast server restore [^"]+)"/.exec(stderr) ?? assert.fail(stderr);
    await serve("11", restore);
    machine("11").loadAdminEnv();
    const values = ["app/password", "by-sdk", "by-client"].map((name) =>
      machine("11").output(`holdfast secret get ${name} --value-only`),
    );
    assert.deepEqual(await Promise.all(values), ["s3cret", "one", "two"]);
    assert.match(await machine("11").output("ls keys"), /^admin\.env\.before-/m);
  });
});
