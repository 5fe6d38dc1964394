// The line as a stranger runs it: as root, in a root file system that has only BusyBox and curl,
// against nodes that run from the real executable and from the real npm package.
import assert from "node:assert/strict";
import { execFile, execFileSync, spawnSync } from "node:child_process";
import { chmodSync, cpSync, mkdirSync, mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { promisify } from "node:util";
import { after, before, describe, it } from "mocha";
import { packageFolder, packageVersion } from "../../../src/base/package-folder.ts";
import { HoldfastClient, optionsFromEnvironment } from "../../../src/client/client.ts";
import { installLines } from "../../../src/contract/install-line.ts";
import { installedFromTarball } from "../../support/installed-package.ts";
import { requireProgram } from "../../support/private-server.ts";
import { temporaryFolder, type TemporaryFolder } from "../../support/temporary-folder.ts";
import { startRealNode, type RealNode } from "./real-nodes.ts";
import { sha256 } from "./serving-node.ts";
import { builtExecutable } from "../../support/built-executable.ts";

const curl = "/usr/bin/curl";
const version = packageVersion();

function lineOf({ origin, caFile }: RealNode): string {
  return installLines(origin, readFileSync(caFile, "utf8")).join("\n");
}

function signInAndRun({ machine }: RealNode): string {
  return `echo ${machine.environment["HOLDFAST_TOKEN"]} | holdfast login
    holdfast set -e shop/dev/ GREETING=hello --yes
    holdfast run -e shop/dev/ --no-mask -- sh -c 'echo "The program got $GREETING"'`;
}

describe("a stranger's machine", () => {
  let folder: TemporaryFolder;
  let busybox: string;
  let executable: string;
  let fromExecutable: RealNode;
  let fromPackage: RealNode;
  const opened: AsyncDisposable[] = [];

  before(async function () {
    busybox = requireProgram(this, {
      places: ["/bin/busybox"],
      install: "apt-get install busybox",
    });
    const hasNamespaces = spawnSync("unshare", ["--map-root-user", "--mount", "true"]).status === 0;
    const places = hasNamespaces ? [curl] : ["/nonexistent/unshare"];
    requireProgram(this, { places, install: "install curl, and allow user namespaces" });
    folder = await temporaryFolder();
    opened.push(folder);
    chmodSync(folder.path, 0o755);
    executable = (await builtExecutable()).file;
    fromExecutable = await startRealNode(join(folder.path, "executable"), executable);
    opened.push(fromExecutable);
    const { command } = await installedFromTarball();
    fromPackage = await startRealNode(join(folder.path, "package"), command);
    opened.push(fromPackage);
  });

  after(async () => {
    for (const each of opened.toReversed()) await each[Symbol.asyncDispose]();
  });

  /** Runs a script in a new root file system, which has the C++ library that any Linux has. */
  function runInNewRoot(script: string, files: readonly string[] = []): string {
    const root = mkdtempSync(join(folder.path, "root-"));
    for (const each of ["bin", "dev", "proc", "root", "tmp", "usr/bin", "usr/local/bin"]) {
      mkdirSync(join(root, each), { recursive: true });
    }
    const libraries = execFileSync("ldd", [busybox, curl, executable], { encoding: "utf8" });
    for (const [library] of libraries.matchAll(/\/\S+(?= \()/g)) {
      cpSync(library, join(root, library), { dereference: true });
    }
    for (const each of [busybox, curl, ...files]) cpSync(each, join(root, "bin", basename(each)));
    writeFileSync(join(root, "script"), script);
    const enter = `mount --rbind /dev dev && mount --rbind /proc proc &&
      /usr/sbin/chroot . /bin/busybox --install -s /usr/bin && ln -s busybox bin/sh &&
      exec /usr/sbin/chroot . /bin/sh -e /script 2>&1`;
    const env = { HOME: "/root", PATH: "/usr/local/bin:/usr/bin:/bin" };
    const words = ["--map-root-user", "--mount", "sh", "-c", enter];
    const { stdout, status } = spawnSync("unshare", words, { cwd: root, env, encoding: "utf8" });
    assert.equal(status, 0, stdout);
    return stdout;
  }

  it("installs the node's own executable without Node.js, signs in and runs a program", () => {
    const printed = runInNewRoot(`if command -v node; then exit 1; fi
${lineOf(fromExecutable)}
${signInAndRun(fromExecutable)}
sha256sum /usr/local/bin/holdfast`);

    assert.match(printed, /The program got hello/);
    assert.ok(printed.includes(sha256(readFileSync(executable))), printed);
  });

  it("installs JavaScript with only Node.js, signs in and runs a program", () => {
    const script = `${lineOf(fromPackage)}\n${signInAndRun(fromPackage)}
holdfast server dev --data-dir /data || echo "server: $?"
holdfast backup verify /script || echo "backup: $?"
test ! -e /data`;

    const printed = runInNewRoot(script, [process.execPath]);

    assert.match(printed, /The program got hello/);
    assert.match(printed, /cannot run a node.*\nserver: 1\n.*cannot run a node.*\nbackup: 1\n/);
  });

  it("verifies a checksum that it holds, as the manual shows", () => {
    const page = readFileSync(join(packageFolder(), "docs/start/install.md"), "utf8");
    const [, commands = ""] = /^name=.*\n([^]*?)^```/m.exec(page) ?? [];
    const name = basename(executable);
    const script = `export CURL_CA_BUNDLE=/bin/ca.pem; name=${name}; cp /bin/${name}.sha256 .
${commands.replace("https://secrets.example.com", fromExecutable.origin)}
/root/.local/bin/holdfast --version`;

    const printed = runInNewRoot(script, [fromExecutable.caFile, `${executable}.sha256`]);

    assert.equal(printed, `${name}: OK\n${version}\n`);
  });

  it("is told what is missing if it has no Node.js and the node no executable", () => {
    const printed = runInNewRoot(`${lineOf(fromPackage)} || true`);

    assert.match(printed, /no executable for linux-\w+, and this machine has no supported Node/);
  });

  it("keeps its command if the disk is full", () => {
    const script = `mount -t tmpfs -o size=20m none /usr/local && mkdir /usr/local/bin
${lineOf(fromPackage)}
${lineOf(fromExecutable)} || holdfast --version
ls /usr/local/lib/holdfast | wc -l`;

    const printed = runInNewRoot(script, [process.execPath]);

    assert.match(printed, /The disk may be full/);
    assert.ok(printed.endsWith(`\n${version}\n1\n`), printed);
  });

  it("keeps a command that is running when it is replaced", () => {
    const script = `${lineOf(fromPackage)}\n${signInAndRun(fromPackage)}
mkfifo started replaced
holdfast run -e shop/dev/ -- sh -c 'echo > started; cat replaced' & cat started
${lineOf(fromExecutable)}
echo "It still runs" > replaced; wait $!`;

    assert.match(runInNewRoot(script, [process.execPath]), /It still runs\n$/);
  });

  it("keeps a system-wide command that came from elsewhere, which may run a node", () => {
    const script = `echo other > /usr/local/bin/holdfast\n${lineOf(fromExecutable)}
cat /usr/local/bin/holdfast; /root/.local/bin/holdfast --version`;

    assert.ok(runInNewRoot(script).endsWith(`\nother\n${version}\n`));
  });

  it("installs from a node that is sealed", async () => {
    await using node = await startRealNode(join(folder.path, "sealed"), executable);
    await node.machine.output(`${executable} seal --data-dir ${node.machine.dataDir}`);

    assert.match(runInNewRoot(lineOf(node)), /Installed holdfast/);
  });

  it("fails no read during 200 downloads at once", async () => {
    const { machine, origin, caFile } = fromExecutable;
    using client = new HoldfastClient(optionsFromEnvironment(machine.environment));
    await client.createSecret({ name: "busy", secretString: "value" });
    const url = `${origin}/install/${sha256(readFileSync(executable))}/${basename(executable)}`;
    const transfers = Array.from({ length: 200 }, () => [url, "--output", "/dev/null"]).flat();
    const parallel = ["--parallel", "--parallel-immediate", "--parallel-max", "200"];
    const flags = ["--silent", "--cacert", caFile, "--write-out", "%{http_code}\n"];
    const state = { isDownloading: true, reads: 0 };

    const downloads = promisify(execFile)(curl, [...flags, ...parallel, ...transfers]).finally(
      () => {
        state.isDownloading = false;
      },
    );
    for (; state.isDownloading; state.reads++) await client.getSecretValue({ secretId: "busy" });

    const statuses = (await downloads).stdout.trim().split("\n");
    assert.equal(statuses.length, 200);
    assert.deepEqual([...new Set(statuses)].sort(), ["200", "429"]);
    assert.ok(state.reads > 0);
  });

  it("installs on each of 200 machines behind one address", async () => {
    const { machine } = fromPackage;
    const install = `mkdir $n && HOME=$PWD/$n sh -c "$LINE" > $n.log 2>&1`;
    machine.environment["LINE"] = lineOf(fromPackage);

    await machine.output(`for n in $(seq 200); do ${install} & done; wait`);

    assert.equal(await machine.output("grep -l '^Installed holdfast' *.log | wc -l"), "200\n");
  });
});
