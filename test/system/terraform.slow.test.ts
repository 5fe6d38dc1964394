// A platform team's day, with OpenTofu and the real AWS provider, a real kube-apiserver and a real
// PostgreSQL. The configuration is the manual's example plus fixtures/identities.tf. A run of
// OpenTofu costs seconds of CPU, so the tests are steps of one story and share five runs.
import assert from "node:assert/strict";
import { fork } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { copyFileSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it, type Context } from "mocha";
import { Client } from "pg";
import { packageFolder } from "../../src/base/package-folder.ts";
import { policyText } from "../core/access/example-policy.ts";
import { startKubeApiServer, type KubeApiServer } from "../support/kube-apiserver.ts";
import { requireOpenTofu, startOpenTofu, type OpenTofu } from "../support/opentofu.ts";
import { sharedPostgres, type PostgresServer } from "../support/postgres-server.ts";
import { isSigned, WebhookReceiver } from "../support/webhook-receiver.ts";
import { startAwsNode, type AwsNode } from "../core/transport/https/aws-clients.ts";
import type { SdkAnswer } from "./sdk-program.ts";

const root = packageFolder();
const started: AsyncDisposable[] = [];

let node: AwsNode;
let kube: KubeApiServer;
let postgres: PostgresServer;
let receiver: WebhookReceiver;
let tofu: OpenTofu;
let signingKey: string | undefined;
let variables: Record<string, string>;
let credentials: Record<string, string>;

function kept<Resource extends AsyncDisposable>(resource: Resource): Resource {
  started.unshift(resource);
  return resource;
}

function caFile(): string {
  return join(node.whole.folder, "server.crt");
}

async function sql(user: string, password: string, statement: string): Promise<unknown> {
  const { host, port, sslrootcert: ca } = postgres.place;
  const client = new Client({ host, port, user, password, database: "postgres", ssl: { ca } });
  await client.connect();
  try {
    return (await client.query(statement)).rows;
  } finally {
    await client.end();
  }
}

/** As the manual's section on credentials says. */
async function terraformUser(): Promise<Record<string, string>> {
  const principal = "user/terraform";
  const Action = ["holdfast:*", "kms:*", "secretsmanager:*", "lambda:InvokeFunction"];
  const policyDocument = policyText({ Effect: "Allow", Action, Resource: "*" });
  await node.admin.createPrincipal({ principal });
  await node.admin.putPolicy({ holder: principal, policyName: "terraform", policyDocument });
  const { accessKeyId = "", secretAccessKey = "" } = await node.admin.createAccessKey({
    principal,
  });
  return { AWS_ACCESS_KEY_ID: accessKeyId, AWS_SECRET_ACCESS_KEY: secretAccessKey };
}

async function setUp(test: Context): Promise<void> {
  requireOpenTofu(test);
  kube = kept(await startKubeApiServer(test, { apiGroups: [] }));
  postgres = kept(await sharedPostgres(test));
  receiver = kept(await WebhookReceiver.start());
  // With the default rate limits, which Terraform has to live with.
  node = kept(await startAwsNode({ limits: {}, rotation: { plainOnLoopback: true } }));
  await sql("postgres", "root", "CREATE USER shop PASSWORD 'first'");
  await node.admin.createSecret({ name: "bank/db", secretString: "not the shop's" });
  ({ signingKey } = await node.admin.createWebhook({ name: "team", url: receiver.url }));
  credentials = await terraformUser();

  const { endpoint } = node.sdk;
  const aws = { ...credentials, AWS_ENDPOINT_URL: endpoint, AWS_CA_BUNDLE: caFile() };
  tofu = kept(await startOpenTofu(test, aws));
  const manual = readFileSync(join(root, "docs/guides/terraform.md"), "utf8");
  writeFileSync(join(tofu.folder, "main.tf"), /```hcl\n(.*?)```/s.exec(manual)?.[1] ?? "");
  copyFileSync(join(root, "test/system/fixtures/identities.tf"), join(tofu.folder, "more.tf"));
  variables = {
    endpoint,
    issuer: kube.url,
    issuer_thumbprint: new X509Certificate(kube.ca).fingerprint.replaceAll(":", ""),
    database_login: JSON.stringify({ ...postgres.place, username: "shop", password: "first" }),
    changed: "false",
  };
}

/** A process with the stock SDK, whose only credential is a service account token. */
async function startPod(roleArn: string) {
  const tokenFile = join(tofu.folder, "token");
  const account = { namespace: "prod", name: "shop", audience: "holdfast" };
  writeFileSync(tokenFile, await kube.serviceAccountToken(account));
  const env = {
    HOME: tofu.folder,
    AWS_ENDPOINT_URL: node.sdk.endpoint,
    AWS_REGION: node.sdk.region,
    AWS_ROLE_ARN: roleArn,
    AWS_WEB_IDENTITY_TOKEN_FILE: tokenFile,
    AWS_EC2_METADATA_DISABLED: "true",
    NODE_EXTRA_CA_CERTS: caFile(),
  };
  const program = join(import.meta.dirname, "sdk-program.ts");
  const child = fork(program, { env, execArgv: ["--no-warnings"] });
  const exited = once(child, "exit");
  return kept({
    async read(SecretId: string): Promise<SdkAnswer> {
      child.send({ operation: "GetSecretValue", request: { SecretId } });
      const [answer] = (await Promise.race([once(child, "message"), exited])) as [SdkAnswer];
      return answer;
    },
    async [Symbol.asyncDispose]() {
      child.kill();
      await exited;
    },
  });
}

/** From the audit log. Without RotateSecret, by which the provider records `rotate_immediately`. */
function terraformsWrites(): string[] {
  const folder = join(node.whole.folder, "rows-audit");
  return readdirSync(folder)
    .filter((name) => name.endsWith(".jsonl"))
    .flatMap((name) => readFileSync(join(folder, name), "utf8").split("\n"))
    .filter((line) => line.includes("terraform-provider-aws") && line.includes('"readOnly":false'))
    .map((line) => /"eventName":"(\w+)"/.exec(line)?.[1] ?? "")
    .filter((name) => name !== "RotateSecret");
}

type Attributes = Readonly<Record<string, string | undefined>>;

interface State {
  readonly resources: readonly {
    readonly mode: string;
    readonly type: string;
    readonly name: string;
    readonly instances: readonly { readonly index_key?: number; readonly attributes: Attributes }[];
  }[];
}

/** The provider cannot import the first two, and an import has no write-only value. */
const notImported = /_iam_group_membership$|_iam_policy_attachment$|_secret_version$/;

function importId(type: string, attributes: Attributes): string | undefined {
  const { id, user, group, role, role_name: roleName, policy_arn: policyArn } = attributes;
  if (type.endsWith("_policy_attachment")) return `${user ?? group ?? role}/${policyArn}`;
  return type.endsWith("_user_group_membership") ? `${user}/team` : (roleName ?? id);
}

/** Removes the resources from the state and writes an import block for each. Returns how many. */
function forgetResources(): number {
  const file = join(tofu.folder, "terraform.tfstate");
  const state = JSON.parse(readFileSync(file, "utf8")) as State;
  const resources = state.resources.filter(({ type }) => notImported.test(type));
  const blocks = state.resources
    .filter(({ mode, type }) => mode === "managed" && !notImported.test(type))
    .flatMap(({ type, name, instances }) =>
      instances.map(({ index_key: index, attributes }) => {
        const address = `${type}.${name}${index === undefined ? "" : `[${index}]`}`;
        return `import {\n  to = ${address}\n  id = "${importId(type, attributes)}"\n}\n`;
      }),
    );
  writeFileSync(file, JSON.stringify({ ...state, resources }));
  writeFileSync(join(tofu.folder, "imports.tf"), blocks.join(""));
  return blocks.length;
}

describe("a platform team's day", () => {
  let pod: Awaited<ReturnType<typeof startPod>>;
  let rotatedVersion: unknown;

  before(async function () {
    await setUp(this);
  });

  after(async () => {
    for (const each of started) await each[Symbol.asyncDispose]();
  });

  it("Terraform creates keys, identities and a rotating secret", async () => {
    const { planned, outputs } = await tofu.run("apply", variables);
    pod = await startPod(String(outputs["role_arn"]));

    assert.equal(planned.filter((change) => change.startsWith("create ")).length, 49);
    assert.deepEqual(outputs["seen"], {
      user_tags: { team: "blue", removed: "" },
      users: ["arn:aws:iam::000000000000:user/team/alice"],
      key_status: ["Active"],
      on_call: ["alice"],
      max_session: 3_600,
      roles: ["deploy"],
      action: "secretsmanager:ListSecrets",
      audiences: ["first", "holdfast"],
      is_shop_key: false,
      key_state: "Enabled",
    });
  });

  it("a signed webhook announces the rotation", async () => {
    const delivery = await receiver.next("rotation.succeeded");

    assert.ok(isSigned(delivery, signingKey));
    assert.equal(delivery.event.detail?.["name"], "shop/db");
    rotatedVersion = delivery.event.detail["versionId"];
  });

  it("a pod with only its token reads the new password, and is denied another secret", async () => {
    const [own, other] = [await pod.read("shop/db"), await pod.read("bank/db")];

    assert.ok("reply" in own, JSON.stringify(own));
    assert.equal(own.reply["VersionId"], rotatedVersion);
    const { password } = JSON.parse(String(own.reply["SecretString"])) as { password: string };
    assert.deepEqual(await sql("shop", password, "SELECT user"), [{ user: "shop" }]);
    await assert.rejects(sql("shop", "first", "SELECT 1"), /password authentication failed/);
    assert.match(JSON.stringify(other), /AccessDeniedException: .*assumed-role\/shop\//);
  });

  it("a second plan is empty", async () => {
    assert.deepEqual((await tofu.run("plan", variables)).planned, []);
  });

  it("Terraform changes them in place", async () => {
    variables["changed"] = "true";

    const { planned, outputs } = await tofu.run("apply", variables, "-refresh=false");

    assert.deepEqual(
      planned.filter((change) => !change.startsWith("update ")),
      [],
    );
    assert.deepEqual(outputs["seen"], {
      user_tags: { team: "red", added: "<&>" },
      users: ["arn:aws:iam::000000000000:user/team/alice"],
      key_status: ["Inactive"],
      on_call: ["bob"],
      max_session: 7_200,
      roles: ["deploy"],
      action: "kms:ListKeys",
      audiences: ["holdfast", "second"],
      is_shop_key: true,
      key_state: "Disabled",
    });
  });

  it("Terraform imports them again, and finds them as configured", async () => {
    const [count, written] = [forgetResources(), terraformsWrites()];

    const { planned } = await tofu.run("apply", variables);

    assert.equal(planned.length, count);
    // An update only records arguments that exist in Terraform alone, such as force_destroy.
    assert.deepEqual(
      planned.filter((change) => !/^(?:import|update) /.test(change)),
      [],
    );
    assert.ok(written.includes("CreatePolicyVersion"));
    assert.deepEqual(terraformsWrites(), written);
  });

  it("the AWS CLI lists them, and adds what force_destroy has to remove", async function () {
    const aws = (line: string) =>
      node.aws(this, line.split(" "), { ...credentials, AWS_DEFAULT_OUTPUT: "json" });

    const names = await aws("iam list-roles --page-size 5 --query Roles[].RoleName");
    const key = await aws("iam create-access-key --user-name bob --query AccessKey.Status");

    const workers = Array.from({ length: 10 }, (_, at) => `worker-${at}`);
    assert.deepEqual([names, key], [["deploy", "shop", ...workers], "Active"]);
  });

  it("Terraform destroys everything, and the pod's session ends", async () => {
    const { planned } = await tofu.run("destroy", variables, "-refresh=false");

    assert.equal(planned.filter((change) => change.startsWith("delete aws_")).length, 49);
    const { admin } = node;
    const left = [
      (await admin.listPrincipals({})).principals.map(({ principal }) => principal),
      (await admin.listGroups({})).groups,
      (await admin.listPolicies({})).policies.map(({ policyName }) => policyName),
      (await admin.listIdentityProviders({})).providers,
      (await admin.listSecrets({})).secretList.map(({ name }) => name),
      (await admin.listKeys({})).keys.map(({ keyState }) => keyState).sort(),
    ];
    assert.deepEqual(left.flat(), [
      ...["user/administrator", "user/terraform", "read-every-value", "bank/db"],
      ...["Enabled", "PendingDeletion", "PendingDeletion"],
    ]);
    assert.match(JSON.stringify(await pod.read("shop/db")), /UnrecognizedClientException/);
  });
});
