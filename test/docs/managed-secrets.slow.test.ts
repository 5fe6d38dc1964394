// The worked example of docs/guides/managed-secrets.md against a whole node and a real PostgreSQL.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { SecretsManager } from "@aws-sdk/client-secrets-manager";
import { after, before, describe, it } from "mocha";
import pg from "pg";
import { packageFolder } from "../../src/base/package-folder.ts";
import { HoldfastClient } from "../../src/client/client.ts";
import { CallerMaker, everything } from "../core/api/made-callers.ts";
import { runHoldfast } from "../cli/run-holdfast.ts";
import { postgresServer, type PostgresServer } from "../support/postgres-server.ts";
import { startAwsNode, type AwsNode } from "../core/transport/https/aws-clients.ts";
import { until } from "../support/waiting.ts";

const docs = join(packageFolder(), "docs");
const SecretId = "postgres!shop";

describe("the manual's PostgreSQL provisioner", () => {
  const started: AsyncDisposable[] = [];
  let postgres: PostgresServer;
  let node: AwsNode;
  let env: NodeJS.ProcessEnv;
  let callers: CallerMaker;
  let team: SecretsManager;

  before(async function () {
    started.push((postgres = await postgresServer(this)), (node = await startAwsNode()));
    const { admin, whole, sdk } = node;
    const secretString = JSON.stringify({ ...postgres.place, ...postgres.superuser });
    await admin.createSecret({ name: "postgres/superuser", secretString });
    const principal = "role/provisioner";
    await admin.createPrincipal({ principal });
    const page = readFileSync(join(docs, "guides/managed-secrets.md"), "utf8");
    const policyDocument = /```json\n(.*?)```/s.exec(page)?.[1] ?? "";
    await admin.putPolicy({ holder: principal, policyName: "provisioner", policyDocument });
    await holdfast(/^holdfast (service create .*)$/m.exec(page)?.[1] ?? "");
    const key = await admin.createAccessKey({ principal });
    env = {
      AWS_ACCESS_KEY_ID: key.accessKeyId,
      AWS_SECRET_ACCESS_KEY: key.secretAccessKey,
      AWS_ENDPOINT_URL: sdk.endpoint,
      AWS_REGION: sdk.region,
      AWS_EC2_METADATA_DISABLED: "true",
      HOME: whole.folder,
      NODE_EXTRA_CA_CERTS: join(whole.folder, "server.crt"),
    };
    const Resource = "arn:aws:secretsmanager:*:*:secret:postgres!*";
    callers = new CallerMaker(whole, admin);
    const made = await callers.user({ ...everything, Resource });
    team = new SecretsManager({ ...sdk, credentials: made.key });
  });

  after(() => Promise.all(started.map((each) => each[Symbol.asyncDispose]())));

  async function holdfast(line: string): Promise<string> {
    const { grpc, folder, credentials } = node.whole;
    const to = ["--endpoint", grpc, "--ca-file", join(folder, "server.crt")];
    const environment = { HOLDFAST_TOKEN: credentials.token };
    const { exitCode, stdout, stderr } = await runHoldfast([...to, ...line.split(" ")], {
      environment,
    });
    assert.equal(exitCode, 0, stderr);
    return stdout;
  }

  function provisioner(...words: readonly string[]): Promise<unknown> {
    const program = join(docs, "examples/postgres-provisioner.mjs");
    return promisify(execFile)(process.execPath, [program, ...words], { env });
  }

  async function login(): Promise<{ username: string; password: string }> {
    const { SecretString = "" } = await team.getSecretValue({ SecretId });
    return JSON.parse(SecretString) as { username: string; password: string };
  }

  async function logIn({ username: user, password }: Awaited<ReturnType<typeof login>>) {
    const { host, port, sslrootcert: ca } = postgres.place;
    const client = new pg.Client({ host, port, user, password, database: "postgres", ssl: { ca } });
    await client.connect();
    await client.end();
  }

  const untilUser = (name: string) =>
    until(`the secret has ${name}`, async () => (await login()).username === name);

  it("creates a user whose secret a team can read and rotate, but not change", async () => {
    await provisioner("create", "shop");
    await untilUser("shop_clone");
    await logIn(await login());
    const managed = { name: "InvalidRequestException", message: /managed by postgres/ };
    await assert.rejects(team.putSecretValue({ SecretId, SecretString: "x" }), managed);
    await assert.rejects(team.deleteSecret({ SecretId }), managed);

    await team.rotateSecret({ SecretId, RotationRules: { AutomaticallyAfterDays: 7 } });
    await untilUser("shop");
    const current = await login();
    await logIn(current);
    const { OwningService, RotationRules } = await team.describeSecret({ SecretId });
    assert.deepEqual([OwningService, RotationRules?.AutomaticallyAfterDays], ["postgres", 7]);
    assert.doesNotMatch(postgres.said(), /PASSWORD '(?!SCRAM)/);
  });

  it("is left alone by an undo, and copied as an ordinary secret", async () => {
    const at = new Date().toISOString();
    assert.match(
      await holdfast(`restore --prefix postgres!* --at ${at} --yes`),
      /managed by postgres/,
    );
    await holdfast(`copy ${SecretId} copied --with-tags --yes --force`);
    const { owningService } = await node.admin.describeSecret({ secretId: "copied" });
    assert.equal(owningService, undefined);
  });

  it("owns through the role's sessions, unless they have a session policy", async () => {
    const create = async (name: string, limits?: object) => {
      const { principal, token } = await callers.session([everything], limits);
      await node.admin.registerManagingService({ name, principal });
      const { grpc, tls } = node.whole;
      using client = new HoldfastClient({ endpoints: [grpc], ca: tls.cert, token });
      await client.createSecret({ name: `${name}!a` });
      return (await client.describeSecret({ secretId: `${name}!a` })).owningService;
    };
    assert.equal(await create("whole"), "whole");
    await assert.rejects(create("limited", everything), /reserved/);
  });

  it("drops the user and the secret", async () => {
    const last = await login();
    await provisioner("drop", "shop");
    await assert.rejects(logIn(last), /authentication failed/);
    await assert.rejects(team.describeSecret({ SecretId }), { name: "ResourceNotFoundException" });
  });
});
