// Builds the Dockerfile with buildah, on a base made of this machine's Node.js, and runs the
// Compose file's services in the image: as its user and PID 1, with a read-only root file system.
import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { randomBytes, randomInt } from "node:crypto";
import {
  chmodSync,
  chownSync,
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { basename, dirname, join } from "node:path";
import { promisify } from "node:util";
import { after, before, describe, it } from "mocha";
import { variablesIn } from "../../src/base/env-file.ts";
import { packageFolder, packageVersion } from "../../src/base/package-folder.ts";
import { platformProgram } from "../support/kube-apiserver.ts";
import { requireProgram } from "../support/private-server.ts";
import { Server } from "../support/server-machine.ts";
import { assertNothingToSteal } from "../support/stolen-volumes.ts";
import { temporaryFolder, type TemporaryFolder } from "../support/temporary-folder.ts";
import { eventually } from "../support/waiting.ts";

interface Service {
  readonly image: string;
  readonly command: readonly string[];
  readonly environment: Readonly<Record<string, string | null>>;
  readonly healthcheck: { readonly test: readonly string[] };
  readonly volumes: readonly { readonly source: string; readonly target: string }[];
}

interface ImageConfig {
  readonly User: string;
  readonly Env: readonly string[];
  readonly Entrypoint: readonly string[];
}

const source = join(packageFolder(), "cluster/container");
const network = `127.${randomInt(1, 255)}.${randomInt(256)}`;
const addressOf = (service: string): string => `${network}.${service.slice(-1)}`;

const value = "s3cret-that-no-thief-may-find";

let folder: TemporaryFolder;
let services: Readonly<Record<string, Service>>;
let image: ImageConfig;
let root: string;
const started: Server[] = [];

async function output(program: string, ...args: string[]): Promise<string> {
  const env = { ...process.env, BUILDAH_ISOLATION: "chroot" };
  return (await promisify(execFile)(program, args, { env, cwd: packageFolder() })).stdout.trim();
}

function buildah(...args: string[]): Promise<string> {
  const storage = [`--root=${folder.path}/storage`, `--runroot=${folder.path}/run`];
  return output("buildah", ...storage, "--storage-driver=vfs", ...args);
}

/** What the Dockerfile asks of a base image, with this machine's settings for the npm registry. */
async function buildBase(): Promise<void> {
  const container = await buildah("from", "scratch");
  const base = await buildah("mount", container);
  const copy = (from: string, to = from): void => {
    cpSync(from, join(base, to), { recursive: true, dereference: true });
  };
  const tools = ["/bin/sh", "/bin/rm", "/usr/bin/env", "/usr/bin/install", "/usr/bin/tini"];
  const libraries = (await output("ldd", process.execPath, ...tools)).match(/\/\S+(?= \(0x)/g);
  for (const file of new Set([...tools, ...(libraries ?? [])])) copy(file);
  copy(process.execPath, "/usr/bin/node");
  copy(dirname(dirname(realpathSync(join(dirname(process.execPath), "npm")))), "/opt/npm");
  writeFileSync(join(base, "usr/bin/npm"), '#!/bin/sh\nexec node /opt/npm/bin/npm-cli.js "$@"\n', {
    mode: 0o755,
  });
  for (const name of ["tmp", "proc", "dev", "etc", "run/secrets"]) {
    mkdirSync(join(base, name), { recursive: true });
  }
  const variables = [
    "PATH=/usr/local/bin:/usr/bin:/bin",
    `npm_config_registry=${await output("npm", "config", "get", "registry")}`,
  ];
  const authorities = process.env["NODE_EXTRA_CA_CERTS"];
  if (authorities !== undefined) {
    copy(authorities, "/etc/registry-ca.pem");
    variables.push("npm_config_cafile=/etc/registry-ca.pem");
  }
  await buildah("config", ...variables.map((each) => `--env=${each}`), container);
  await buildah("commit", "--quiet", "--rm", container, "localhost/base");
}

/** As a container runtime would, except that all share one network and differ by address. */
function start(name: string, command: readonly string[], fromShell = {}): Server {
  const { volumes, environment } = services[name] ?? assert.fail(name);
  const mounts = volumes.map(({ source: volume, target }) => {
    const path = join(folder.path, basename(volume));
    mkdirSync(path, { recursive: true });
    // The manual's folder on the host belongs to another user, and a volume to the image's user.
    if (volume.startsWith("/")) chmodSync(path, 0o777);
    else chownSync(path, 10_001, 10_001);
    return `mount --bind ${path} ${root}${target}`;
  });
  const script = [
    `mount --bind ${root} ${root} && mount -o remount,bind,ro ${root}`,
    `mount -t proc proc ${root}/proc && mount --rbind /dev ${root}/dev`,
    `mount -t tmpfs tmpfs ${root}/tmp`,
    ...mounts,
    `exec chroot --userspec=${image.User} ${root} /usr/bin/env -i "$@"`,
  ].join(" && ");
  const variables = Object.entries<string | null>({
    ...environment,
    ...fromShell,
    HOLDFAST_LISTEN: addressOf(name),
  }).filter(([, value]) => value !== null);
  const line = [...image.Env, ...variables.map((each) => each.join("=")), ...command];
  const namespaces = ["--mount", "--pid", "--fork"];
  const server = new Server(spawn("unshare", [...namespaces, "sh", "-c", script, "sh", ...line]));
  started.push(server);
  return server;
}

/** The ID of a container's PID 1, as the host sees it. */
function initOf({ child }: Server): number {
  return Number(readFileSync(`/proc/${child.pid}/task/${child.pid}/children`, "utf8"));
}

/** Killing `unshare` would leave the container running, as it has changed its user. */
async function kill(server: Server): Promise<void> {
  if ((server.child.exitCode ?? server.child.signalCode) !== null) return;
  process.kill(initOf(server) || assert.fail("The container has no process."), "SIGKILL");
  await server.exited;
}

async function finished(server: Server): Promise<string> {
  await server.exited;
  return `${server.output}exit ${server.child.exitCode}`;
}

function startAll(fromShell = {}): Server[] {
  return Object.entries(services).map(([name, { command }]) =>
    start(name, [...image.Entrypoint, ...command], fromShell),
  );
}

/** Runs commands in a container, as the administrator. */
function asAdministrator(...lines: string[]): Promise<string> {
  const session = [
    "holdfast cluster credentials holdfast-1 --cluster-secret-file /run/secrets/cluster-secret --to /tmp/admin",
    ". /tmp/admin/admin.env",
    ...lines,
  ];
  return finished(start("holdfast-1", ["sh", "-c", session.join(" && ")]));
}

describe("the container image", function () {
  this.bail(true);
  const cleanUp: AsyncDisposable[] = [];
  let admin: Record<string, string>;
  const dataVolumes = () => [1, 2, 3].map((number) => join(folder.path, `data-${number}`));

  before(async function () {
    for (const name of ["buildah", "tini"]) {
      requireProgram(this, { places: [`/usr/bin/${name}`], install: `apt-get install ${name}` });
    }
    const compose = platformProgram(this, "docker-compose");
    if (process.getuid?.() !== 0) {
      console.warn("      not run: building and running the image needs root");
      this.skip();
    }
    folder = await temporaryFolder();
    cleanUp.push(folder);
    const model = await output(
      compose,
      "-f",
      join(source, "compose.yaml"),
      "config",
      "--format=json",
    );
    ({ services } = JSON.parse(model) as { services: typeof services });
  });

  after(async () => {
    await Promise.all(started.map(kill));
    for (const each of cleanUp) await each[Symbol.asyncDispose]();
  });

  it("builds, and runs as an ordinary user", async () => {
    const [context, tag] = [join(folder.path, "context"), `holdfast:${packageVersion()}`];
    cpSync(source, context, { recursive: true });
    await output("npm", "pack", "--ignore-scripts", "--pack-destination", context);
    await buildBase();

    await buildah(
      "build",
      "--pull-never",
      "--build-arg=BASE=localhost/base",
      `--tag=${tag}`,
      context,
    );

    const container = await buildah("from", "--pull-never", tag);
    image = (JSON.parse(await buildah("inspect", container)) as { OCIv1: { config: ImageConfig } })
      .OCIv1.config;
    root = await buildah("mount", container);
    assert.equal(await buildah("run", container, "node", "--print", "process.getuid()"), "10001");
    assert.equal(services["holdfast-1"]?.image, tag);
  });

  it("forms the Compose file's region, and stops cleanly when PID 1 gets SIGTERM", async () => {
    const names = Object.keys(services);
    writeFileSync(
      join(root, "etc/hosts"),
      names.map((name) => `${addressOf(name)} ${name}\n`).join(""),
    );
    writeFileSync(join(root, "run/secrets/cluster-secret"), randomBytes(32).toString("hex"));

    const nodes = startAll({ HOLDFAST_BACKUP_EVERY: "2s" });
    await Promise.all(nodes.map((node) => node.ready()));
    const check = services["holdfast-3"]?.healthcheck.test.slice(1) ?? [];
    const health = check.map((word) => word.replace("127.0.0.1", "holdfast-3"));
    await eventually(async () => (await finished(start("holdfast-3", health))) === "exit 0");
    const printed = await asAdministrator(
      'echo "HOLDFAST_TOKEN=$HOLDFAST_TOKEN" && echo "AWS_SECRET_ACCESS_KEY=$AWS_SECRET_ACCESS_KEY"',
      `printf ${value} | holdfast secret create app --value-stdin`,
      "holdfast secret get app",
      "true > /usr/local/file",
    );
    admin = variablesIn(
      String(printed.match(/^(HOLDFAST_TOKEN|AWS_SECRET_ACCESS_KEY)=.*/gm)?.join("\n")),
    );
    // The second of two further backups has begun after the write.
    const listBackups = () =>
      readdirSync(join(folder.path, "backups")).filter((name) => name.endsWith(".hfb"));
    const { length: count } = listBackups();
    await eventually(() => listBackups().length >= count + 2);
    assert.match(printed, /s3cret.*Read-only file system/s);

    for (const init of nodes.map(initOf)) {
      assert.match(readFileSync(`/proc/${init}/status`, "utf8"), /^Name:\ttini$.*^NSpid:.*\t1$/ms);
      process.kill(init, "SIGTERM");
    }
    for (const node of nodes) assert.match(await finished(node), /The node is stopping.*exit 0$/s);
  });

  it("leaves no value and no credential to a thief of every volume", () => {
    const key = readFileSync(join(folder.path, "keys/unseal.key"), "utf8");

    assertNothingToSteal([...dataVolumes(), join(folder.path, "backups")], {
      key,
      admin,
      secrets: [value],
    });
  });

  it("founds no region after the data volumes are lost, and restores the backup that it names", async () => {
    for (const volume of dataVolumes()) rmSync(volume, { recursive: true });
    const waiting = startAll();
    const advice = /restart every member with --restore-from (\S+),/;
    const { output: log } = (await waiting[0]?.printed(advice)) ?? assert.fail();
    await Promise.all(waiting.map(kill));
    assert.deepEqual(
      dataVolumes().flatMap((volume) => readdirSync(volume)),
      [],
    );

    const nodes = startAll({ HOLDFAST_RESTORE_FROM: advice.exec(log)?.[1] });

    await Promise.all(nodes.map((node) => node.ready()));
    assert.match(await asAdministrator("holdfast secret get app"), /s3cret.*exit 0$/s);
  });
});
