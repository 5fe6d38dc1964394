// The single executable, used by an ordinary user on machines whose PATH has no Node.js.
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { hash } from "node:crypto";
import { once } from "node:events";
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { basename, dirname, join } from "node:path";
import { buffer } from "node:stream/consumers";
import { before, describe, it, type Context } from "mocha";
import { openRequest } from "../../src/base/outbound-http.ts";
import { packageFolder } from "../../src/base/package-folder.ts";
import { nodeOptionsFor } from "../../src/contract/local/node-options.ts";
import { fourFreePorts } from "../cli/dev-node.ts";
import { findChromium, launchBrowser } from "../console/browser.ts";
import { problemsIn } from "../core/health/drill.ts";
import { builtExecutable, type BuiltExecutable } from "../support/built-executable.ts";
import { installedFromTarball } from "../support/installed-package.ts";
import { requireCondaProgram } from "../support/private-server.ts";
import type { Machine, Server } from "../support/server-machine.ts";
import { eventually } from "../support/waiting.ts";
import { postgresDatabase } from "../system/rotated-database.ts";
import { clientOf, init, store, useMachines } from "../system/server-machines.ts";
import { serveAllowed } from "../features/syncs/stand-ins/allowed.ts";
import { GitHubStandIn } from "../features/syncs/stand-ins/github.ts";
import { storeAll } from "../support/defined-environment.ts";

const readKept = "holdfast secret get kept --value-only";

function requireRoot(test: Context): void {
  if (process.getuid?.() === 0) return;
  console.warn("      not run: this needs root");
  test.skip();
}

/** The command line of the node that `holdfast server` has started. */
function argumentsOfNode({ child: { pid } }: Server): string[] {
  const node = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").trim();
  return readFileSync(`/proc/${node}/cmdline`, "utf8").split("\0");
}

async function download({ environment, dataDir }: Machine, path: string): Promise<Buffer> {
  const url = `https://${environment["HOLDFAST_ADVERTISE"]}:7401${path}`;
  const ca = readFileSync(join(dataDir, "tls/ca.pem"), "utf8");
  const response = await openRequest(url, { ca, signal: undefined });
  assert.equal(response.statusCode, 200, path);
  return buffer(response);
}

describe("the executable", () => {
  const machines = useMachines();
  let built: BuiltExecutable;

  before(async () => {
    built = await builtExecutable();
    mkdirSync(machines.pathOf("tools"));
    for (const tool of ["sh", "cat", "mkdir", "printenv"]) {
      symlinkSync(`/usr/bin/${tool}`, machines.pathOf(`tools/${tool}`));
    }
  });

  function machine(bin = built.bin): Machine {
    const created = machines.machine();
    const PATH = `${bin}:${machines.pathOf("tools")}`;
    Object.assign(created.environment, { PATH, TMPDIR: created.home });
    return created;
  }

  async function region(first = machine()): Promise<{ first: Machine; server: Server }> {
    const server = await first.start(init).ready();
    first.loadAdminEnv();
    await first.output(store);
    return { first, server };
  }

  it("forms three nodes, which survive the loss of one", async () => {
    const { first, server } = await region();
    assert.notEqual((await first.run("command -v node")).code, 0);
    // They unpack into the same folder concurrently.
    const others = [machine(), machine()];
    const tokens = first.read("join-tokens").split("\n");
    const shared = machine().home;
    const joining = others.map((each, at) => {
      each.environment["TMPDIR"] = shared;
      return each.start(`holdfast server join ${String(tokens[at])}`).ready();
    });
    await Promise.all(joining);
    using client = clientOf(first);
    await eventually(async () => {
      const { members } = await client.listMembers();
      return members.filter(({ standing }) => standing === "voter").length === 3;
    });

    await server.stop("SIGKILL");

    const endpoints = others.map(({ environment }) => `${environment["HOLDFAST_ADVERTISE"]}:7400`);
    assert.equal(await first.output(`${readKept} --endpoint ${endpoints.join()}`), "s3cret");
    assert.equal(readdirSync(shared).length, 1);
  });

  it("serves the console to a browser", async function () {
    await using browser = await launchBrowser(findChromium(this));
    const first = machine();
    // The browser may reach only this address.
    first.environment["HOLDFAST_ADVERTISE"] = `127.0.0.1:${await fourFreePorts()}`;
    await region(first);
    const link = /https:\S+/.exec(await first.output("holdfast console --print-url"));
    const page = await browser.newPage({ ignoreHTTPSErrors: true });

    await page.goto(String(link));
    await page.getByRole("link", { name: "Secrets", exact: true }).first().click();

    await page.getByRole("link", { name: "kept" }).waitFor();
  });

  it("rotates a PostgreSQL login, even after an upgrade has replaced its file", async function () {
    await using database = await postgresDatabase(this);
    const bin = machines.pathOf("replaced");
    const install = (): void => {
      copyFileSync(built.file, join(bin, "new"));
      renameSync(join(bin, "new"), join(bin, "holdfast"));
    };
    mkdirSync(bin);
    install();
    const first = machine(bin);
    // Neither the driver's process nor its worker may read this.
    first.environment["NODE_OPTIONS"] = "--of-another-version";
    await region(first);
    const login = { username: "shop", password: "first" };
    await database.addUser(login);
    using client = clientOf(first);
    const secretString = JSON.stringify({ ...database.place, ...login });
    await client.createSecret({ name: "db", secretString });
    install();

    await first.output("holdfast secret rotate db --function postgres-single-user");

    await eventually(async () =>
      /State: +succ/.test(await first.output("holdfast rotation show db")),
    );
    const rotated = JSON.parse(
      await first.output("holdfast secret get db --value-only"),
    ) as typeof login;
    assert.equal(await database.logIn(rotated), "in");
    assert.equal(await database.logIn(login), "refused");
  });

  it("seals a secret for GitHub with the WebAssembly that it contains", async () => {
    const { first, server } = await region();
    await server.stop();
    const file = join(first.dataDir, "config.json");
    const settings = JSON.parse(readFileSync(file, "utf8")) as object;
    writeFileSync(file, JSON.stringify({ ...settings, outbound: { syncHosts: ["127.0.0.1"] } }));
    await first.start(init).ready();
    using client = clientOf(first);
    const github = new GitHubStandIn();
    await using served = await serveAllowed(github, client);
    await storeAll(client, { "shop/prod/.environment": {}, "shop/prod/KEY": "sealed" });
    const flags = `--to ${github.destination} --url ${served.url} --credential-file - --yes`;

    await first.output(
      `printf ${github.credential} | holdfast sync create actions -e shop/prod/ ${flags}`,
    );

    assert.equal(github.values().get("KEY"), "sealed");
  });

  it("serves the console, rotates and syncs after its unpacked files are deleted", async function () {
    await using database = await postgresDatabase(this);
    const { first, server } = await region();
    await server.stop();
    const file = join(first.dataDir, "config.json");
    const settings = JSON.parse(readFileSync(file, "utf8")) as object;
    writeFileSync(file, JSON.stringify({ ...settings, outbound: { syncHosts: ["127.0.0.1"] } }));
    const main = String(argumentsOfNode(await first.start(init).ready()).at(-3));
    const unpacked = String(/^.*\/holdfast-code-\d+/.exec(main));
    using client = clientOf(first);
    const login = { username: "shop", password: "first" };
    await database.addUser(login);
    const secretString = JSON.stringify({ ...database.place, ...login });
    await client.createSecret({ name: "db", secretString });
    await storeAll(client, { "shop/prod/.environment": {}, "shop/prod/KEY": "sealed" });
    const github = new GitHubStandIn();
    await using served = await serveAllowed(github, client);
    const { destination, credential } = github;

    rmSync(unpacked, { recursive: true });

    const page = await download(first, "/console/");
    const [script] = /\/console\/assets\/[^"]+\.js/.exec(page.toString()) ?? [];
    assert.ok((await download(first, String(script))).length > 0);
    const installer = (await download(first, "/install.sh")).toString();
    const [, checksum] = /^javascript (\w+) /m.exec(installer) ?? [];
    const archive = await download(first, `/install/${checksum}/holdfast-cli.tar.gz`);
    assert.equal(hash("sha256", archive), checksum);
    await first.output("holdfast secret rotate db --function postgres-single-user");
    await eventually(async () =>
      /State: +succ/.test(await first.output("holdfast rotation show db")),
    );
    assert.equal(await database.logIn(login), "refused");
    const { url } = served;
    await client.createSync({ prefix: "shop/prod/", name: "ci", destination, url, credential });
    await eventually(() => github.values().get("KEY") === "sealed");
    assert.ok(!existsSync(unpacked));
  });

  it("is missed by doctor once it is deleted, and still starts a driver", async () => {
    const bin = machines.pathOf("deleted");
    mkdirSync(bin);
    copyFileSync(built.file, join(bin, "holdfast"));
    const { first } = await region(machine(bin));
    const laptop = machine();
    laptop.loadAdminEnv(first);
    using client = clientOf(first);
    const login = { engine: "mariadb", host: "127.0.0.1", port: 1, username: "a", password: "b" };
    await client.createSecret({ name: "db", secretString: JSON.stringify(login) });

    rmSync(join(bin, "holdfast"));

    assert.match(
      problemsIn((await client.checkHealth({})).findings, "leader/restart"),
      /^error: .* would not start again\. Its executable \S+ cannot be run \(ENOENT\)/,
    );
    const { stdout } = await laptop.run(
      "holdfast rotation check db --function mariadb-single-user",
    );
    assert.match(stdout, /ECONNREFUSED|refused/);
  });

  it("restores a backup", async () => {
    const { first, server } = await region();
    await first.output("holdfast backup create region.hfb");
    await server.stop("SIGKILL");
    const restored = machine();
    const source = `${first.home}/region.hfb --key-file ${first.dataDir}/unseal.key`;

    await restored.start(`holdfast server restore ${source}`).ready();

    restored.loadAdminEnv();
    assert.equal(await restored.output(readKept), "s3cret");
  });

  it("leaves data that the npm package opens, and gives a node the same V8 options", async () => {
    const { first, server } = await region();
    const ofExecutable = argumentsOfNode(server).slice(1, -3);
    await server.stop();
    const { bin } = await installedFromTarball();
    first.environment["PATH"] = `${bin}:${dirname(process.execPath)}:/bin`;

    const ofPackage = argumentsOfNode(await first.start(init).ready()).slice(1, -3);

    assert.equal(await first.output(readKept), "s3cret");
    assert.deepEqual(ofExecutable, ofPackage);
    assert.deepEqual(ofExecutable, nodeOptionsFor(""));
  });

  it("runs client commands without writing to disk, and hands a program nothing of its own", async () => {
    const { first } = await region();
    const laptop = machine();
    laptop.loadAdminEnv(first);
    const run = "holdfast run --env KEPT=kept";

    assert.equal(await laptop.output(readKept), "s3cret");
    await laptop.output("holdfast help all && holdfast status && holdfast-aws-kms --help");
    const inherited = await laptop.output(`${run} --no-mask -- printenv`);

    const names = (listing: string) => new Set(listing.match(/^\w+(?==)/gm));
    const own = names(await laptop.output("printenv"));
    const added = [...names(inherited)].filter((name) => !own.has(name));
    assert.deepEqual(added, ["KEPT", "HOLDFAST_PROFILE"]);
    assert.deepEqual(readdirSync(laptop.home), []);
  });

  it("leaves NODE_OPTIONS and --node-options to the program, also while it runs a node", async () => {
    const first = machine();
    const options = `--require=${first.home}/missing.cjs --report-on-signal --of-another-version`;
    first.environment["NODE_OPTIONS"] = options;
    await region(first);
    const run = "holdfast run --env KEPT=kept --no-mask";
    const show = `-- sh -c 'echo "$NODE_OPTIONS" "$1"' sh --node-options=--own`;
    writeFileSync(join(first.home, "app.env"), "NODE_OPTIONS=--of-the-file\n");

    const inherited = await first.output(`${run} ${show}`);
    const fromFile = await first.output(`unset NODE_OPTIONS; ${run} --env-file app.env ${show}`);

    assert.equal(inherited.trim(), `${options} --node-options=--own`);
    assert.equal(fromFile.trim(), "--of-the-file --node-options=--own");
  });

  it("masks the output of a process that outlives run", async () => {
    const { first } = await region();
    const laptop = machine();
    laptop.loadAdminEnv(first);
    await first.output("printf a-long-secret-value | holdfast secret create long --value-stdin");
    const gate = join(laptop.home, "gate");
    execFileSync("mkfifo", ["-m", "666", gate]);
    const late = laptop.start(
      `holdfast run --mask --env V=long -- sh -c '(cat gate; echo "is $V") &'`,
    );
    await once(late.child, "exit");

    writeFileSync(gate, "the value ");

    await late.exited;
    assert.match(late.output, /the value is \S/);
    assert.doesNotMatch(late.output, /a-long-secret-value/);
    assert.deepEqual(readdirSync(laptop.home), ["gate"]);
  });

  it("fails if it masks a value in what may be data", async () => {
    const { first } = await region();
    await first.output("printf a-dumped-value | holdfast secret create dumped --value-stdin");

    const printed = await first.output(
      '{ holdfast run --env V=dumped -- printenv V > "$HOME/dump" || echo failed $?; } 2>&1',
    );

    assert.match(printed, /the value of V .*\nfailed 1/);
  });

  it("starts a node again after its unpacked code was changed", async () => {
    const { first, server } = await region();
    const main = String(argumentsOfNode(server).at(-3));
    await server.stop();
    writeFileSync(main, "process.exit(9);");

    await first.start(init).ready();

    assert.equal(await first.output(readKept), "s3cret");
  });

  it("loads no optional package from the folders above its unpacked code", async () => {
    const { first } = await region();
    const loaded = join(first.home, "loaded");
    // MariaDB's driver tries this package whenever it loads.
    const planted = join(first.home, "node_modules/cardinal");
    mkdirSync(planted, { recursive: true });
    writeFileSync(join(planted, "index.js"), `require("fs").writeFileSync("${loaded}", "");`);
    using client = clientOf(first);
    const login = { engine: "mariadb", host: "127.0.0.1", port: 1, username: "a", password: "b" };
    await client.createSecret({ name: "db", secretString: JSON.stringify(login) });

    const { stdout } = await first.run("holdfast rotation check db --function mariadb-single-user");

    assert.match(stdout, /ECONNREFUSED|refused/);
    assert.ok(!existsSync(loaded));
  });

  it("lets root examine another user's node, with that user's HOME", async function () {
    requireRoot(this);
    const { first, server } = await region();
    await server.stop();
    const TMPDIR = machines.pathOf("of-root");
    mkdirSync(TMPDIR);
    await first.output("mkdir .cache");
    const options = { env: { HOME: first.home, TMPDIR }, encoding: "utf8" } as const;

    const doctor = spawnSync(built.file, ["doctor", "--data-dir", first.dataDir], options);
    const inspect = ["cluster", "inspect", "--data-dir", join(first.dataDir, "data")];

    assert.match(doctor.stdout, /not running|stopped/, doctor.stdout + doctor.stderr);
    assert.equal(doctor.stderr, "");
    assert.match(execFileSync(built.file, inspect, options), /eu-west-1/);
    assert.deepEqual(readdirSync(join(first.home, ".cache")), []);
  });

  it("names each folder that it cannot unpack into", function () {
    requireRoot(this);
    const mounts = "mount -t tmpfs -o noexec none /var/tmp && mount -t tmpfs -o ro none /tmp";
    const script = `exec 3<"$0" && ${mounts} && exec /proc/self/fd/3 server dev`;
    const env = { PATH: process.env["PATH"], HOME: "/missing" };

    const { status, stderr } = spawnSync("unshare", ["--mount", "sh", "-c", script, built.file], {
      env,
      encoding: "utf8",
    });

    assert.match(stderr, /\.cache \(ENOENT\), \/var\/tmp \(.*noexec\), \/tmp \(EROFS\)\. Set XDG_/);
    assert.equal(status, 1);
  });

  it("has a checksum, and an SBOM and notices that include Node.js and LevelDB", () => {
    const check = ["--check", `${basename(built.file)}.sha256`];
    execFileSync("sha256sum", check, { cwd: dirname(built.file) });
    const { components } = JSON.parse(readFileSync(`${built.file}.cdx.json`, "utf8")) as {
      components: { name: string; version: string }[];
    };
    const notices = readFileSync(`${built.file}.notices.txt`, "utf8");

    for (const name of [
      "node",
      "level",
      "classic-level",
      "tweetnacl",
      "pg",
      "libsodium",
      "libsodium-wrappers",
    ]) {
      assert.ok(
        components.some((each) => each.name === name),
        name,
      );
    }
    for (const { name, version } of components) {
      assert.ok(notices.includes(`${name} ${version} (`), name);
    }
    assert.match(notices, /The LevelDB Authors/);
  });

  it("is not built by a Node.js that needs a shared libnode", function () {
    const node = requireCondaProgram(this, "nodejs", "node");
    const output = machines.pathOf("not-built");

    const { status, stderr } = spawnSync(node, ["scripts/package.mjs", output], {
      cwd: packageFolder(),
      encoding: "utf8",
    });

    assert.match(stderr, /needs shared libraries .*libnode.* nodejs\.org/);
    assert.equal(status, 1);
    assert.ok(!existsSync(output));
  });
});
