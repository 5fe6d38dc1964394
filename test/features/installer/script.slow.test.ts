// install.sh in real shells, against a real node, through a balancer that can damage a download.
// The executables are small scripts here; stranger.slow.test.ts installs the real one.
import assert from "node:assert/strict";
import { execFile, execFileSync, spawnSync } from "node:child_process";
import { once } from "node:events";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import type { ServerResponse } from "node:http";
import { createServer, type Server } from "node:https";
import type { AddressInfo } from "node:net";
import { basename, join } from "node:path";
import { after, before, beforeEach, describe, it } from "mocha";
import { packageVersion } from "../../../src/base/package-folder.ts";
import { requireProgram } from "../../support/private-server.ts";
import type { Finished } from "../../support/server-machine.ts";
import { temporaryFolder, type TemporaryFolder } from "../../support/temporary-folder.ts";
import { loopbackCertificate } from "../../support/test-certificates.ts";
import { startServingNode, type ServingNode } from "./serving-node.ts";

const version = packageVersion();
const tools =
  "sh cat chmod cksum curl find gzip id ln mkdir mktemp mv readlink rm sed sha256sum tar touch";

type Fault = (response: ServerResponse, body: string) => unknown;
const passOn: Fault = (response, body) => response.end(body);
const respondWith =
  (status: number): Fault =>
  (response) =>
    response.writeHead(status).end("no");
const cutShort: Fault = (response, body) => {
  response.writeHead(200, { "content-length": body.length });
  return response.write(body.slice(0, -1), () => response.destroy());
};

describe("the installer's script", () => {
  let folder: TemporaryFolder;
  let node: ServingNode;
  let balancer: Server;
  /** What the balancer does with the next downloads. The last fault repeats. */
  let faults: Fault[];
  let home: string;
  let env: Record<string, string>;

  const at = (path: string): string => join(home, path);
  const which = (tool: string): string =>
    execFileSync("sh", ["-c", `command -v ${tool}`], { encoding: "utf8" }).trim();

  function addTool(name: string, script: string): void {
    rmSync(at(`tools/${name}`), { force: true });
    writeFileSync(at(`tools/${name}`), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  }

  function offer(build: string, platform = "linux-x64", printed = version): void {
    const script = `#!/bin/sh\n[ "$1" = --version ] && echo ${printed} || echo ${build}\n`;
    writeFileSync(join(folder.path, `holdfast-${version}-${platform}`), script);
  }

  function run(line: string): Promise<Finished> {
    return new Promise((resolve) => {
      execFile("/bin/sh", ["-c", line], { env, cwd: home }, (error, stdout, stderr) => {
        resolve({ code: Number(error?.code ?? 0), stdout, stderr });
      });
    });
  }

  const tryInstall = (flags = "", shell = "sh"): Promise<Finished> =>
    run(`curl -fsSL --cacert ca.pem ${node.origin}/install.sh | ${shell} -s -- ${flags}`);

  async function install(flags = "", shell = "sh"): Promise<string> {
    const { code, stdout, stderr } = await tryInstall(flags, shell);
    assert.deepEqual({ code, stderr }, { code: 0, stderr: "" });
    return stdout;
  }

  const installedBuild = async (): Promise<string> =>
    (await run(".local/bin/holdfast build")).stdout.trim();
  const viaBalancer = (): string =>
    `--server https://127.0.0.1:${(balancer.address() as AddressInfo).port} --ca-file balancer.pem`;

  before(async function () {
    requireProgram(this, { places: ["/usr/bin/curl"], install: "apt-get install curl" });
    folder = await temporaryFolder();
    node = await startServingNode({ installer: { folder: folder.path } });
    const identity = await loopbackCertificate();
    writeFileSync(join(folder.path, "balancer.pem"), identity.cert);
    balancer = createServer(identity, ({ url = "" }, response) => {
      const fault = faults.length > 1 ? faults.shift() : faults[0];
      void node.get(url).then(({ body }) => fault?.(response, body));
    }).listen(0, "127.0.0.1");
    await once(balancer, "listening");
  });

  beforeEach(() => {
    home = mkdtempSync(join(folder.path, "it's home "));
    env = { HOME: home, PATH: at("tools"), CURL_CA_BUNDLE: at("ca.pem") };
    mkdirSync(at("tools"));
    for (const tool of tools.split(" ")) symlinkSync(which(tool), at(`tools/${tool}`));
    addTool("uname", '[ "$1" = -s ] && echo Linux || echo x86_64');
    addTool("sleep", "true");
    symlinkSync(node.caFile, at("ca.pem"));
    symlinkSync(join(folder.path, "balancer.pem"), at("balancer.pem"));
    offer("first");
  });

  after(async () => {
    balancer.close().closeAllConnections();
    await node[Symbol.asyncDispose]();
    await folder[Symbol.asyncDispose]();
  });

  it("passes shellcheck", async function () {
    const places = ["/usr/bin/shellcheck", "/opt/homebrew/bin/shellcheck"];
    const shellcheck = requireProgram(this, { places, install: "apt-get install shellcheck" });
    const input = (await node.get("/install.sh")).body;

    const { status, stdout } = spawnSync(shellcheck, ["--shell=sh", "-"], { input });

    assert.equal(status, 0, String(stdout));
  });

  it("installs into a prefix without HOME, and says how to sign in", async () => {
    delete env["HOME"];

    assert.match(await install("--prefix tools-here"), /holdfast login https:.* --ca-file /);
    assert.ok(existsSync(at("tools-here/bin/holdfast")));
    addTool("id", "echo 1000");
    assert.match((await tryInstall()).stderr, /HOME is not set\. .*--prefix/);
  });

  it("installs into a prefix although the home cannot be written", async () => {
    env["HOME"] = at("ca.pem");

    assert.match(await install("--prefix tools-here"), /holdfast login https:/);
    assert.ok(existsSync(at("tools-here/bin/holdfast")));
  });

  it("lets every user run the command, also under a strict umask", async () => {
    const piped = `curl -fsSL --cacert ca.pem ${node.origin}/install.sh | sh -s -- --prefix shared`;

    await run(`umask 077; ${piped}`);

    assert.ok(existsSync(at("shared/bin/holdfast")));
    assert.equal((await run("find shared ! -type l ! -perm -055")).stdout, "");
  });

  it("names the package for libatomic, which Node.js needs too", async () => {
    const script = "#!/bin/sh\necho 'libatomic.so.1: cannot open shared object file'; exit 127\n";
    writeFileSync(join(folder.path, `holdfast-${version}-linux-x64`), script);

    assert.match((await tryInstall()).stderr, /apt-get install libatomic1/);
  });

  it("does nothing if it is cut at any byte", async () => {
    const script = (await node.get("/install.sh")).body.trimEnd();
    writeFileSync(at("script"), script);
    // With -x, the shell prints every command that it runs.
    const cuts = `n=0; while [ $n -lt ${Buffer.byteLength(script)} ]; do
      ${which("head")} -c $n script | sh -x 2>&1; n=$((n + 1)); done > printed`;

    await run(cuts);

    const printed = readFileSync(at("printed"), "utf8").trimEnd().split("\n");
    assert.ok(printed.length > script.length / 2);
    assert.deepEqual(
      printed.filter((line) => line.startsWith("+")),
      [],
    );
    assert.ok(!existsSync(at(".local")));
  });

  for (const shell of ["/bin/bash", "/usr/bin/zsh --emulate sh", "/bin/busybox ash"]) {
    it(`works in ${shell}`, async function () {
      const [program = ""] = shell.split(" ");
      requireProgram(this, { places: [program], install: `apt-get install ${basename(program)}` });

      await install("", shell);

      assert.equal(await installedBuild(), "first");
    });
  }

  it("says how to put the command on the PATH, until it is there", async () => {
    const [exportLine] = /export PATH=.*/.exec(await install()) ?? [];
    assert.equal((await run(`${exportLine}; holdfast build`)).stdout, "first\n");

    env["PATH"] = `${at(".local/bin")}:${at("tools")}`;

    assert.doesNotMatch(await install(), /PATH/);
  });

  it("downloads nothing in a second run, and leaves the profiles alone", async () => {
    await install();
    writeFileSync(at(".config/holdfast/profiles.json"), "mine");

    const printed = await install();

    assert.doesNotMatch(printed, /Downloading/);
    assert.match(printed, /Your logins are unchanged/);
    assert.equal(readFileSync(at(".config/holdfast/profiles.json"), "utf8"), "mine");
  });

  it("keeps the files of the command that it replaces, and removes older ones", async () => {
    const copies = (): string[] => readdirSync(at(".local/lib/holdfast"));
    for (const build of ["first", "second", "third"]) {
      offer(build);
      await install();
      for (const copy of copies()) utimesSync(at(`.local/lib/holdfast/${copy}`), 1, 1);
    }

    const builds = await run('for copy in .local/lib/holdfast/*; do "$copy/holdfast" build; done');
    assert.deepEqual(builds.stdout.trim().split("\n").sort(), ["second", "third"]);
    assert.equal(await installedBuild(), "third");
  });

  for (const tool of ["shasum", "openssl"]) {
    it(`installs on a Mac that has only ${tool}`, async () => {
      offer("mac", "darwin-arm64");
      addTool("uname", '[ "$1" = -s ] && echo Darwin || echo arm64');
      rmSync(at("tools/sha256sum"));
      symlinkSync(which(tool), at(`tools/${tool}`));

      await install();

      assert.equal(await installedBuild(), "mac");
    });
  }

  const withoutExecutable: Record<string, () => void> = {
    "a machine with musl": () => {
      addTool("ldd", "echo 'musl libc' >&2; false");
    },
    "a machine on which the executable does not run": () => {
      offer("broken", "linux-x64", "GLIBC_2.28 not found");
    },
  };
  for (const [machine, arrange] of Object.entries(withoutExecutable)) {
    it(`installs JavaScript on ${machine}`, async () => {
      arrange();
      symlinkSync(process.execPath, at("tools/node"));

      await install();

      assert.match((await run(".local/bin/holdfast --help")).stdout, /^Usage: holdfast/);
    });
  }

  it("installs JavaScript that keeps Node.js from reading the file of --env-file", async () => {
    addTool("ldd", "echo 'musl libc' >&2; false");
    symlinkSync(process.execPath, at("tools/node"));

    await install();

    assert.equal((await run(".local/bin/holdfast run --help --env-file missing.env")).code, 0);
  });

  it("sets the variables of a GitHub job, instead of remembering the server", async () => {
    const files = { GITHUB_PATH: at("path"), GITHUB_ENV: at("env"), RUNNER_TEMP: at("temp") };
    Object.assign(env, { GITHUB_ACTIONS: "true", ...files });

    await install();

    const [endpoint, ca = ""] = readFileSync(at("env"), "utf8").split("\n");
    assert.equal(readFileSync(at("path"), "utf8"), `${at(".local/bin")}\n`);
    assert.equal(endpoint, `HOLDFAST_ENDPOINT=${node.endpoint}`);
    assert.deepEqual(readFileSync(ca.replace("HOLDFAST_CA_FILE=", "")), readFileSync(node.caFile));
    assert.ok(!existsSync(at(".config")));
  });

  it("keeps the endpoint that a GitHub job has set itself", async () => {
    const files = { GITHUB_PATH: at("path"), GITHUB_ENV: at("env") };
    Object.assign(env, { GITHUB_ACTIONS: "true", HOLDFAST_ENDPOINT: "localhost:1", ...files });

    await install();

    assert.doesNotMatch(readFileSync(at("env"), "utf8"), /HOLDFAST_ENDPOINT/);
  });

  it("gets past nodes of another version, a busy node and a node that restarts", async () => {
    const misses = Array.from({ length: 20 }, () => respondWith(404));
    const waits = Array.from({ length: 60 }, () => respondWith(429));
    faults = [...misses, ...waits, cutShort, respondWith(502), passOn];

    await install(viaBalancer());

    assert.equal(await installedBuild(), "first");
  });

  describe("leaves the earlier command working, and says why, after", () => {
    async function failsWith(error: RegExp, flags = ""): Promise<void> {
      const { code, stderr } = await tryInstall(flags);
      assert.match(stderr, error);
      assert.equal(code, 1);
      assert.equal(await installedBuild(), "first");
      assert.equal(readdirSync(at(".local/lib/holdfast")).length, 1);
    }

    beforeEach(async () => {
      await install();
      offer("second");
    });

    const downloads: Record<string, readonly [Fault, RegExp]> = {
      "a cut download": [cutShort, /was cut short/],
      "a wrong checksum": [(response, body) => response.end(`${body}#`), /wrong checksum/],
      "an upgrade that has finished": [respondWith(404), /run the installer again/],
      "a server that stays busy": [respondWith(429), /busy for 15 minutes/],
      "a redirect": [respondWith(302), /responded with the status 302/],
    };
    for (const [what, [fault, error]] of Object.entries(downloads)) {
      it(what, async () => {
        faults = [fault];
        await failsWith(error, viaBalancer());
      });
    }

    it("an unknown platform", async () => {
      addTool("uname", '[ "$1" = -s ] && echo Haiku || echo m68k');
      await failsWith(/no executable for Haiku-m68k, and this machine has no supported Node\.js/);
    });

    it("an executable of another version, with a Node.js that is too old", async () => {
      offer("second", "linux-x64", "0.0.1");
      addTool("node", "echo v25.9.0");
      await failsWith(/does not run here as version .* no supported Node\.js/);
    });

    it("a certificate of another CA, even if .curlrc accepts any", async () => {
      writeFileSync(at(".curlrc"), "insecure\n");
      await failsWith(/Cannot verify the certificate/, "--ca-file balancer.pem");
    });

    const options = {
      "--server http://127.0.0.1:1": /address must be like/,
      "--server 'https://127.0.0.1:1/$(id)'": /address must be like/,
      "--server": /needs a value/,
      "--ca-file missing.pem": /Cannot read the CA file/,
      "--prefix a:b": /cannot be on the PATH/,
      "--insecure": /no option --insecure/,
    };
    for (const [flags, error] of Object.entries(options)) it(flags, () => failsWith(error, flags));
  });
});
