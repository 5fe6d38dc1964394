// `holdfast run` without a server: when it uses its offline copy, and when it must not.
import assert from "node:assert/strict";
import { once } from "node:events";
import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { createSecureServer } from "node:http2";
import { connect, createServer, type AddressInfo, type Socket } from "node:net";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { after, afterEach, before, describe, it } from "mocha";
import { renderEnvFile } from "../../../src/base/env-file.ts";
import { MovableClock } from "../../support/movable-clock.ts";
import { ScriptedProvider } from "../../support/scripted-provider.ts";
import { loopbackCertificate, type TestCertificate } from "../../support/test-certificates.ts";
import { eventually } from "../../support/waiting.ts";
import { Background, holdfast } from "../background.ts";
import { startDevNode, type DevNode } from "../dev-node.ts";
import { Workspace } from "./workspace.ts";

type Route = (socket: Socket) => void;

const run = "run --no-mask -- printenv URL";
const offline = "run --offline --no-mask -- printenv URL";
const url = "db://hunter2-secret@shared\n";
const none = /no offline copy of APP\/\w+\//;

const down: Route = (socket) => void socket.destroy();
const silent: Route = (socket) => void socket.resume();

function proxy(certificate: TestCertificate, status: number): Route {
  const server = createSecureServer(certificate, (_request, response) => {
    response.writeHead(status).end();
  });
  return (socket) => void server.emit("connection", socket);
}

function copiesOf({ root }: Workspace): string[] {
  const folder = join(root, ".config/holdfast/offline");
  return existsSync(folder) ? readdirSync(folder).map((name) => join(folder, name)) : [];
}

async function usesCopy(space: Workspace, line = run): Promise<void> {
  const { exitCode, stdout, stderr } = await space.type(line);
  assert.deepEqual([exitCode, stdout], [0, url], stderr);
  assert.match(stderr, /Using the offline copy of APP\/dev\/, which is \d+ \w+ old/);
}

async function application(node: DevNode): Promise<Workspace> {
  const space = new Workspace(node);
  await space.ok("setup APP");
  await space.store({
    "base/HOST": "shared",
    "dev/PASSWORD": "hunter2-secret",
    "dev/URL": "db://{{holdfast:./PASSWORD}}@{{holdfast:./HOST}}",
    "prod/KEY": "hunter2-production",
  });
  await node.holdfast(space.named("env update APP/dev/ --include APP/base/ --yes"));
  return space;
}

async function logIn(space: Workspace, token = space.environment["HOLDFAST_TOKEN"]): Promise<void> {
  space.environment["HOLDFAST_TOKEN"] = "";
  await space.ok("login --token-stdin", { stdin: token });
}

describe("run, offline", () => {
  let node: DevNode;
  const up: Route = (socket) => {
    const port = Number(node.environment["HOLDFAST_ENDPOINT"]?.split(":").at(-1));
    pipeline(socket, connect(port, "127.0.0.1"), socket, () => undefined);
  };
  let route = up;
  const front = createServer((socket) => {
    route(socket.on("error", () => undefined));
  });

  /** A developer who reaches the node through `route`, and has run the program once. */
  async function developer(): Promise<Workspace> {
    const space = await (await application(node)).as("dana", "write APP/");
    space.environment["HOLDFAST_ENDPOINT"] = `127.0.0.1:${(front.address() as AddressInfo).port}`;
    assert.equal(await space.ok(run), url);
    assert.equal(copiesOf(space).length, 1);
    return space;
  }

  before(async () => {
    node = await startDevNode();
    await once(front.listen(0, "127.0.0.1"), "listening");
  });
  afterEach(() => {
    route = up;
  });
  after(async () => {
    front.close();
    await node[Symbol.asyncDispose]();
  });

  it("starts with a stopped server and an expired sign-in, until logout", async () => {
    const clock = new MovableClock();
    await using provider = await ScriptedProvider.start();
    await using own = await startDevNode({ clock });
    const admin = await application(own);
    await own.holdfast(
      `access provider put company --issuer ${provider.issuer} --audience holdfast --sso`,
    );
    await own.holdfast(admin.named("access grant company:group/staff read APP/"));
    const token = { sub: "dana", groups: ["staff"] };
    // The node's own folder goes with it.
    const space = new Workspace(node);
    Object.assign(space.environment, own.environment, { HOLDFAST_CA_FILE: join(space.root, "ca") });
    space.write("ca", readFileSync(own.environment["HOLDFAST_CA_FILE"] ?? ""));
    space.write("holdfast.yaml", readFileSync(join(admin.root, "holdfast.yaml")));
    await logIn(space, await provider.signIn(own.environment, { token }));
    await space.ok(run);
    await logIn(space, await provider.signIn(own.environment, { token }));

    clock.advance(2 * 86_400e3);
    await space.fails(run, /expired/);
    await own[Symbol.asyncDispose]();
    assert.equal(await space.ok(run), url);
    await space.ok("logout");
    assert.deepEqual(copiesOf(space), []);
  });

  it("starts behind a port that never answers, unless another region does", async () => {
    const space = await developer();
    route = silent;
    await usesCopy(space);

    space.write("other.env", renderEnvFile({ ...node.environment, HOLDFAST_REGION: "" }));
    await space.store({ "base/HOST": "new" });
    const environment = { HOLDFAST_OTHER_REGIONS: join(space.root, "other.env") };
    assert.match(await space.ok(run, { environment }), /@new/);
  });

  it("starts behind a proxy's 5xx, but not after a certificate error", async () => {
    const [space, certificate] = [await developer(), await loopbackCertificate()];
    route = proxy(certificate, 502);
    await space.fails(run, /self.signed certificate/);

    space.write("ca", certificate.cert);
    space.environment["HOLDFAST_CA_FILE"] = join(space.root, "ca");
    await usesCopy(space);
    route = proxy(certificate, 500);
    await usesCopy(space);
  });

  it("does not use the copy after an error from Holdfast", async () => {
    await using own = await startDevNode();
    const space = await application(own);
    await space.ok(run);
    await own.holdfast(`seal --data-dir ${join(own.folder, "node")}`);
    await space.fails(run, /sealed/);
    await usesCopy(space, offline);
  });

  for (const ending of ["offboard user/dana-APP", "revoke user/dana-APP APP/"]) {
    it(`deletes the copy after access ${ending}`, async () => {
      const space = await developer();
      await node.checked(space.named(`access ${ending}`));
      await space.fails(run, /denied|token/);
      assert.deepEqual(copiesOf(space), []);
      route = down;
      await space.fails(run, /Cannot reach/);
    });
  }

  it("deletes the copy when another command ends offline use, or is denied", async () => {
    const [owner, leaver] = [await developer(), await developer()];
    await node.holdfast(leaver.named("access revoke user/dana-APP APP/"));

    await owner.ok("env update dev --offline off");
    await leaver.fails("get URL", /denied/);

    assert.deepEqual([...copiesOf(owner), ...copiesOf(leaver)], []);
  });

  it("keeps a copy only while the environment's own definition allows it", async () => {
    const space = await developer();
    const admin = (line: string): Promise<string> => node.holdfast(space.named(line));
    assert.match(await admin("env show APP/dev/"), /Offline\W+7d/);
    await space.fails("env update dev --offline 31d", /at most 30d/);
    await admin("env update APP/prod/ --include APP/dev/ --yes");
    await space.ok("run -e prod -- true");
    await space.fails("run -e prod --offline -- true", none);

    await admin("env update APP/dev/ --offline off");
    await space.ok(run);
    assert.deepEqual(copiesOf(space), []);

    await admin("env update APP/dev/ --offline 1s");
    await space.ok(run);
    const expiry = Date.now() + 1_000;
    await eventually(
      () => Date.now() > expiry,
      () => "the copy's expiry",
    );
    await space.fails(offline, /copy of APP\/dev\/ has expired/);
    assert.deepEqual(copiesOf(space), []);
  });

  it("encrypts the copy, and rejects a damaged or foreign one", async () => {
    const space = await developer();
    const [file = ""] = copiesOf(space);
    const bytes = readFileSync(file);
    assert.doesNotMatch(bytes.toString("latin1"), /hunter2|PASSWORD|shared/);
    assert.equal(statSync(file).mode & 0o777, 0o600);
    assert.doesNotMatch(await space.ok("run --offline --mask -- printenv PASSWORD"), /hunter2/);

    const other = await space.as("eve", "read APP/");
    other.environment["HOLDFAST_ENDPOINT"] = space.environment["HOLDFAST_ENDPOINT"] ?? "";
    await other.fails(offline, none);
    await other.ok(run);
    writeFileSync(copiesOf(space).find((each) => each !== file) ?? "", bytes);
    await other.fails(offline, /is damaged, or was made for/);

    writeFileSync(file, bytes.subarray(0, -1));
    route = down;
    await space.fails(run, /Cannot reach.*is damaged/);
    await space.ok("logout --all");
    assert.deepEqual(copiesOf(space), []);
  });

  it("applies overrides to the copy, and never gives a part of an environment", async () => {
    const space = await developer();
    const [whole = ""] = copiesOf(space);
    await space.ok("run --set HOST=mine --env KEY=APP/prod/KEY -- true");
    route = () => assert.fail("--offline makes no connection");
    await usesCopy(space, offline);
    assert.match((await space.variables("--offline --set HOST=train"))["URL"] ?? "", /@train/);
    await space.fails(
      "run --offline --set HOST=mine --env KEY=APP/prod/KEY -- true",
      /APP\/prod\/KEY is not in the offline copy/,
    );
    await space.fails("run --offline --from APP/prod/KEY -- true", /--offline needs/);
    writeFileSync(whole, "");
    await space.fails(offline, /was made with overrides for HOST,/);
  });

  it("keeps binary values and earlier versions that the variables refer to", async () => {
    const space = await developer();
    await node.client.createSecret({
      name: space.named("APP/blob"),
      secretBinary: Buffer.of(255, 0),
    });
    await node.holdfast(space.named("env update APP/dev/ --use APP/blob --yes"));
    await space.store({
      "base/HOST": "new",
      "dev/URL":
        "{{holdfast:APP/blob | base64}} {{resolve:secretsmanager:APP/base/HOST:SecretString::AWSPREVIOUS}}",
    });
    for (const line of [run, offline]) assert.equal(await space.ok(line), "/wA= shared\n");
  });

  it("gives a watched program the current values when the server returns", async () => {
    const space = await developer();
    await space.store({ "base/HOST": "new" });
    route = down;
    const words = ["run", "--watch", "--no-mask", "--", "sh", "-c", "echo $URL; exec sleep 600"];
    await using program = new Background([...holdfast, ...words], space.environment, space.root);
    await program.prints(/@shared/);
    route = up;
    await program.prints(/@new/);
    assert.match(await space.ok(offline), /@new/);
  });

  it("starts the program if the profile folder cannot be written", async () => {
    const space = await application(node);
    space.write(".config", "a file");
    const { exitCode, stdout, stderr } = await space.type(run);
    assert.deepEqual([exitCode, stdout], [0, url]);
    assert.match(stderr, /Cannot keep an offline copy/);
  });
});
