// The guards of `holdfast run` and `inject`. run.slow.test.ts has the rest.
import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, describe, it } from "mocha";
import { startDevNode, type DevNode } from "./dev-node.ts";
import { Workspace } from "./environment/workspace.ts";
import { runHoldfast, type Run } from "./run-holdfast.ts";

describe("what holdfast run guards against", () => {
  const password = "s3cret-of-production";
  let node: DevNode;

  before(async () => {
    node = await startDevNode();
    await node.client.createSecret({ name: "password", secretString: password });
  });

  after(() => node[Symbol.asyncDispose]());

  function holdfast(line: string, variables: Record<string, string> = {}): Promise<Run> {
    const environment = { ...node.environment, ...variables };
    return runHoldfast(line.split(" "), { environment, cwd: node.folder });
  }

  function inProcess(line: string, variables: object = {}, stdin = ""): Promise<Run> {
    const environment = { ...node.environment, ...variables };
    return runHoldfast(line.split(" "), { environment, stdin });
  }

  it("passes inherited variables on as text, and names those that look like references", async () => {
    const inherited = {
      TITLE: "Fix {{holdfast:password}}",
      MALFORMED: "{{holdfast:",
      ESCAPED: "{{!holdfast:password}}",
    };

    const { stdout, stderr } = await holdfast(
      "run --no-mask --from password -- printenv TITLE MALFORMED ESCAPED",
      inherited,
    );

    assert.equal(stdout, `${Object.values(inherited).join("\n")}\n`);
    assert.match(stderr, /^holdfast: .* TITLE, MALFORMED\. .*--resolve-inherited.*\n$/);
    assert.doesNotMatch(stderr, /Fix|password/);
  });

  it("starts nothing without a source", async () => {
    for (const flags of ["--no-project", "--set A=1 --overrides-if-exists .env.local"]) {
      const { exitCode, stderr } = await holdfast(`run ${flags} -- ./absent`);

      assert.equal(exitCode, 2, flags);
      assert.match(stderr, /"holdfast setup APPLICATION".* -e /);
    }
  });

  it("applies personal overrides only to the default environment", async () => {
    const space = Workspace.project(node);
    await space.store({ "dev/A": "dev", "prod/A": "prod" });
    space.write(".env.local", "A=mine\n");

    assert.match(await space.typed("get A -e dev"), /mine$/);
    assert.equal(await space.typed("get A -e prod"), "prod");
  });

  it("applies no personal override to a protected environment, also offline", async () => {
    const space = new Workspace(node);
    space.write(
      "holdfast.yaml",
      "version: 3\napplication: APP\ndefault: dev\noverrides: .env.local",
    );
    await space.store({ "dev/A": "stored", "dev/B": "b{{holdfast:./A}}" });
    await space.typed("env create APP/dev/ --yes");
    await space.typed("env update APP/dev/ --offline 7d --yes");
    await space.typed("env update APP/dev/ --protect --yes");
    space.write(".env.local", "A=mine\nC=mine\n");

    assert.match(await space.typed("get B"), /is protected[^]*bstored$/);
    assert.doesNotMatch(await space.typed("list --show-values"), /mine/);
    assert.deepEqual(await space.variables(), { A: "stored", B: "bstored" });
    assert.deepEqual(await space.variables("--offline"), { A: "stored", B: "bstored" });
  });

  it("fails if it masks a value in what may be data, and names the variable", async () => {
    const { exitCode, stdout, stderr } = await holdfast("run --env KEY=password printenv KEY");

    assert.deepEqual([exitCode, stdout], [1, "*****\n"]);
    assert.match(stderr, /^holdfast: .* the value of KEY .*--no-mask.*--mask.*\n$/);
  });

  it("renders no template with a reference that it cannot parse", async () => {
    for (const text of [
      "{{ holdfast password }}",
      "{{- Holdfast:password }}",
      "{{holdfast:a b}}",
    ]) {
      const { exitCode, stdout, stderr } = await inProcess("inject -", {}, `one\n${text}`);

      assert.deepEqual([exitCode, stdout], [2, ""], text);
      assert.match(stderr, /^Malformed reference in "-" at line 2/);
    }
    const others = "{{ holdfast }} {{ holdfast.url }} {{ holdfast | upper }}";
    assert.equal((await inProcess("inject -", {}, others)).stdout, others);
  });

  it("takes the server, the token and the CA from --profile, also for the program", async () => {
    const home = { XDG_CONFIG_HOME: join(node.folder, "config") };
    const other = {
      ...home,
      HOLDFAST_ENDPOINT: "127.0.0.1:1",
      HOLDFAST_TOKEN: "hft_other",
      HOLDFAST_CA_FILE: "/nonexistent",
      HOLDFAST_REGION: "other",
      HOLDFAST_OTHER_REGIONS: "/nonexistent",
    };
    await inProcess("login --profile staging", home);

    const { stdout, stderr } = await holdfast("run --profile staging --from password env", other);

    assert.deepEqual(stdout.match(/^HOLDFAST_.*/gm), ["HOLDFAST_PROFILE=staging"], stderr);
    assert.equal((await inProcess("whoami --profile=", home)).exitCode, 2);
    const sealed = await inProcess("seal --yes --profile staging", { HOLDFAST_SOCKET: "/none" });
    assert.match(sealed.stderr, /No node was specified/);
    const renewed = await inProcess(
      "login --profile staging",
      other,
      node.environment["HOLDFAST_TOKEN"],
    );
    assert.equal(renewed.exitCode, 0, renewed.stderr);
  });

  it("rejects a second -e, without quoting it", async () => {
    for (const line of ["list -e a/ --env=b/", "webhook create x -ea/ -e KEY=hunter2"]) {
      const { exitCode, stderr } = await inProcess(line);

      assert.equal(exitCode, 2, line);
      assert.match(stderr, /^-e was given twice/);
      assert.doesNotMatch(stderr, /hunter2/);
    }
  });
});
