// The guide to CI, run as it is written against a node from the npm package. Each job starts on a
// runner that has only Node.js. Stand-ins issue the platforms' tokens.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "mocha";
import { parse, stringify } from "yaml";
import { variablesIn } from "../../src/base/env-file.ts";
import { HoldfastClient, optionsFromEnvironment } from "../../src/client/client.ts";
import { toGitHubWorkflow, toGitLabJob } from "../../src/features/grants/shared/pipeline-step.ts";
import { Background } from "../cli/background.ts";
import { fourFreePorts } from "../cli/dev-node.ts";
import { hostileValues, JobLog, readEnvFile, TokenService } from "../support/github-runner.ts";
import { installedFromTarball, type InstalledPackage } from "../support/installed-package.ts";
import { platformProgram } from "../support/kube-apiserver.ts";
import { ScriptedProvider } from "../support/scripted-provider.ts";
import { temporaryFolder, type TemporaryFolder } from "../support/temporary-folder.ts";
import { eventually } from "../support/waiting.ts";
import { blocksOf } from "./code-blocks.ts";

type Variables = Readonly<Record<string, string | undefined>>;

interface GitHubJob {
  readonly env?: Variables;
  readonly steps: readonly { readonly run?: string; readonly env?: Variables }[];
}

interface GitLabJob {
  readonly id_tokens: { readonly HOLDFAST_TOKEN: object };
  readonly script: string;
}

const main = "repo:acme@12/shop@34:ref:refs/heads/main";
const mainAtGitLab = "project_path:acme/shop:ref_type:branch:ref:main";
const deployed = /^deploys to 3000 with \*+$/m;

describe("the guide to CI", () => {
  const [workflow = "", migration = "", pipeline = ""] = blocksOf("docs/guides/ci.md", "yaml");
  const [forGitHub = "", forGitLab = ""] = blocksOf("docs/guides/ci.md", "sh");
  let folder: TemporaryFolder;
  let installed: InstalledPackage;
  let server: Background;
  let github: ScriptedProvider;
  let gitlab: ScriptedProvider;
  let tokens: TokenService;
  let admin: Record<string, string>;
  let lead: Variables;
  /** What `token create` has printed for each platform. */
  const printed = { github: "", gitlab: "" };

  /** This PATH lacks /usr/local/bin, so the installer leaves that alone even as root. */
  const basePath = () => `${folder.path}/bin:/usr/bin:/bin`;
  /** The guide's server has a public certificate, so the runner trusts this one's CA as such. */
  const asPublic = () => ({
    CURL_CA_BUNDLE: admin["HOLDFAST_CA_FILE"],
    SSL_CERT_FILE: admin["HOLDFAST_CA_FILE"],
  });
  const atOurServer = (text: string) =>
    text
      .replaceAll("https://secrets.example.com", admin["AWS_ENDPOINT_URL_SECRETS_MANAGER"] ?? "")
      .replaceAll("secrets.example.com:7400", admin["HOLDFAST_ENDPOINT"] ?? "");

  async function shell(script: string, env: Variables, cwd = folder.path) {
    await using program = new Background(["/bin/bash", "--norc", "-ec", script], env, cwd);
    const exitCode = await program.ending;
    return { exitCode, stdout: program.stdout, stderr: program.stderr };
  }

  async function type(script: string, env: Variables): Promise<string> {
    const { exitCode, stdout, stderr } = await shell(script, {
      ...env,
      PATH: `${installed.bin}:${basePath()}`,
    });
    assert.equal(exitCode, 0, stderr);
    return stdout;
  }

  /** The administrator types the first line, for the stand-in issuer, and the lead the second. */
  async function setUp(script: string, { issuer }: ScriptedProvider): Promise<string> {
    const [put, create = ""] = script.split("\n");
    await type(`${put} --issuer ${issuer} --audience holdfast`, admin);
    return (await type(create, lead)).split("\n\n").at(-1) ?? "";
  }

  function checkOut(): string {
    const home = mkdtempSync(join(folder.path, "runner"));
    const programs = {
      "deploy.sh": 'echo "deploys to $PORT with $API_KEY"',
      "migrate.sh":
        'node -p "JSON.stringify(process.env)" > seen.json; echo "migrates with $API_KEY"',
    };
    for (const [name, text] of Object.entries(programs)) {
      writeFileSync(join(home, name), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
    }
    return home;
  }

  /** Runs the steps until one fails. Each gets what the earlier ones wrote to their files. */
  async function runAtGitHub(job: GitHubJob, subject: string, more: Variables = asPublic()) {
    const home = checkOut();
    const log = new JobLog();
    const files = { GITHUB_ENV: join(home, "env"), GITHUB_PATH: join(home, "path") };
    const own = {
      GITHUB_ACTIONS: "true",
      RUNNER_TEMP: home,
      TMPDIR: home,
      ...files,
      ...tokens.variables,
    };
    let variables: Variables = { ...job.env };
    let PATH = basePath();
    tokens.claims = { sub: subject };
    for (const { run, env } of job.steps) {
      if (run === undefined) continue;
      for (const file of Object.values(files)) writeFileSync(file, "");
      const result = await shell(
        atOurServer(run),
        { ...more, ...variables, ...env, ...own, PATH },
        home,
      );
      log.read(result.stdout).read(result.stderr);
      variables = { ...variables, ...readEnvFile(readFileSync(files.GITHUB_ENV, "utf8")) };
      PATH = readFileSync(files.GITHUB_PATH, "utf8").replaceAll("\n", ":") + PATH;
      if (result.exitCode !== 0) return { isPassed: false, log, home };
    }
    return { isPassed: true, log, home };
  }

  async function runAtGitLab(text: string, sub: string, more: Variables = asPublic()) {
    const { deploy } = parse(text) as { deploy: GitLabJob };
    const HOLDFAST_TOKEN = await gitlab.jwt({ sub, ...deploy.id_tokens.HOLDFAST_TOKEN });
    const home = checkOut();
    const env = { ...more, GITLAB_CI: "true", HOLDFAST_TOKEN, TMPDIR: home, PATH: basePath() };
    return shell(atOurServer(deploy.script), env, home);
  }

  const deployIn = (text: string) => (parse(text) as { jobs: { deploy: GitHubJob } }).jobs.deploy;

  before(async () => {
    installed = await installedFromTarball();
    folder = await temporaryFolder();
    mkdirSync(join(folder.path, "bin"));
    symlinkSync(process.execPath, join(folder.path, "bin/node"));
    github = await ScriptedProvider.start();
    gitlab = await ScriptedProvider.start();
    tokens = await TokenService.start(github);
    const address = `127.0.0.1:${await fourFreePorts()}`;
    const start = [
      installed.command,
      "server",
      "dev",
      "--data-dir",
      "node",
      "--advertise",
      address,
    ];
    server = new Background(start, {}, folder.path);
    const envFile = join(folder.path, "node/admin.env");
    await eventually(
      () => existsSync(envFile),
      () => server.stderr,
    );
    admin = variablesIn(readFileSync(envFile, "utf8"));
    await type(
      `holdfast cluster wait
      holdfast set -e shop/prod/ PORT=3000
      holdfast set -e shop/shared/ API_KEY=key-of-production
      holdfast env create shop/prod/ --include shop/shared/ --share
      holdfast access create user/lead
      holdfast access grant user/lead own shop/`,
      admin,
    );
    using client = new HoldfastClient(optionsFromEnvironment(admin));
    for (const [name, secretString] of Object.entries(hostileValues)) {
      await client.createSecret({ name: `shop/prod/${name}`, secretString });
    }
    lead = {
      ...admin,
      HOLDFAST_TOKEN: (await client.createToken({ principal: "user/lead" })).token,
    };
    printed.github = await setUp(forGitHub, github);
    printed.gitlab = await setUp(forGitLab, gitlab);
  });

  after(async () => {
    for (const each of [server, tokens, github, gitlab, folder]) await each[Symbol.asyncDispose]();
  });

  it("has the pipelines that the product writes for a server with a public certificate", () => {
    const installer = { url: "https://secrets.example.com" };
    const example = {
      address: "secrets.example.com:7400",
      ca: undefined,
      region: undefined,
      installer,
    };

    assert.equal(`${toGitHubWorkflow(example, "shop/prod/", { subject: main })}\n`, workflow);
    assert.equal(`${toGitLabJob(example, "shop/prod/", { subject: mainAtGitLab })}\n`, pipeline);
  });

  it("passes actionlint, which would find a misspelled permission", function () {
    const actionlint = platformProgram(this, "actionlint");
    const lint = (input: string) => spawnSync(actionlint, ["-"], { input, encoding: "utf8" });
    const withMigration = stringify({
      ...(parse(workflow) as object),
      jobs: parse(migration) as object,
    });

    for (const each of [workflow, withMigration, printed.github]) {
      const { status, stdout } = lint(each);
      assert.deepEqual({ status, stdout }, { status: 0, stdout: "" });
    }
    assert.match(lint(workflow.replace("id-token", "idtoken")).stdout, /unknown permission/);
  });

  it("deploys from GitHub's main branch", async () => {
    const { isPassed, log } = await runAtGitHub(deployIn(workflow), main);

    assert.ok(isPassed, log.text);
    assert.match(log.text, deployed);
  });

  it("gives a later step every variable unchanged, and the log none of the secrets", async () => {
    const { migrate } = parse(migration) as { migrate: GitHubJob };

    const { isPassed, log, home } = await runAtGitHub(migrate, main);

    assert.ok(isPassed, log.text);
    const seen = JSON.parse(readFileSync(join(home, "seen.json"), "utf8")) as Variables;
    const expected = { ...hostileValues, PORT: "3000", API_KEY: "key-of-production" };
    for (const [name, value] of Object.entries(expected)) assert.equal(seen[name], value, name);
    assert.deepEqual([seen["INJECTED"], seen["OTHER"]], [undefined, undefined]);
    assert.deepEqual(log.commands, []);
    assert.match(log.text, /^migrates with \*\*\*$/m);
  });

  it("rejects the older form of the subject, until the lead runs the command in the log", async () => {
    const older = "repo:acme/shop:ref:refs/heads/main";
    const { isPassed, log } = await runAtGitHub(deployIn(workflow), older);
    assert.equal(isPassed, false);

    await type(/"(holdfast token create .*?)"/.exec(log.text)?.[1] ?? assert.fail(log.text), lead);

    assert.match((await runAtGitHub(deployIn(workflow), older)).log.text, deployed);
  });

  it("rejects a pull request, and suggests no command", async () => {
    const subject = "repo:acme@12/shop@34:pull_request";

    const { isPassed, log } = await runAtGitHub(deployIn(workflow), subject);

    assert.equal(isPassed, false);
    assert.ok(log.text.includes(subject), log.text);
    assert.doesNotMatch(log.text, /token create/);
  });

  it("deploys from GitLab's main branch, and not from a tag of that name", async () => {
    const tag = mainAtGitLab.replace("branch", "tag");

    assert.match((await runAtGitLab(pipeline, mainAtGitLab)).stdout, deployed);
    const { exitCode, stderr } = await runAtGitLab(pipeline, tag);
    assert.equal(exitCode, 1);
    assert.ok(stderr.includes(`--provider gitlab --subject ${tag}`), stderr);
  });

  it("is right that token create prints pipelines which carry a private CA", async () => {
    assert.match((await runAtGitHub(deployIn(printed.github), main, {})).log.text, deployed);
    assert.match((await runAtGitLab(printed.gitlab, mainAtGitLab, {})).stdout, deployed);
  });

  it("is right that a stored credential works too, with the step that token create prints", async () => {
    const output = await type("holdfast token create stored -e shop/prod/", lead);
    const [, HOLDFAST_TOKEN] = /^HOLDFAST_TOKEN=(\S+)$/m.exec(output) ?? [];
    const step = String(output.split("\n\n").at(-1)).replace("npm start", "./deploy.sh");
    const home = checkOut();

    const { stdout } = await shell(step, { HOLDFAST_TOKEN, TMPDIR: home, PATH: basePath() }, home);

    assert.match(stdout, deployed);
  });
});
