// The primary region is lost permanently, and later its survivor too. The operator follows the
// runbook on the installed package, while sops and an AWS SDK keep the first region's name
// throughout.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { Agent } from "node:https";
import {
  CreateSecretCommand,
  GetSecretValueCommand,
  SecretsManagerClient,
} from "@aws-sdk/client-secrets-manager";
import { describe, it } from "mocha";
import { programIn, requireSops } from "../features/encryption/programs.ts";
import { allow, deny } from "../features/replication/protected-fleet.ts";
import type { Machine } from "../support/server-machine.ts";
import { eventually } from "../support/waiting.ts";
import { isSigned, WebhookReceiver } from "../support/webhook-receiver.ts";
import { commandsOf } from "./runbook-commands.ts";
import { clientOf, useMachines } from "./server-machines.ts";

const [first, second, third] = ["us-east-1", "eu-west-1", "ap-south-1"] as const;
const plain = "password: hunter2\n";

interface Credentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
}

const endpointOf = (on: Machine): string => `https://${on.environment["HOLDFAST_ADVERTISE"]}:7401`;

/** Only the endpoint and its CA depend on the region that serves the application. */
function applicationAt(on: Machine, credentials: Credentials) {
  const sdk = new SecretsManagerClient({
    region: first,
    endpoint: endpointOf(on),
    credentials,
    requestHandler: { httpsAgent: new Agent({ ca: on.read("tls/ca.pem") }) },
  });
  return {
    read: (SecretId: string) => sdk.send(new GetSecretValueCommand({ SecretId })),
    create: (Name: string) => sdk.send(new CreateSecretCommand({ Name, SecretString: Name })),
  };
}

/** Every statement names the first region's ARNs. */
async function createApplication(on: Machine, keyArn: string): Promise<Credentials> {
  using admin = clientOf(on);
  const secrets = `arn:aws:secretsmanager:${first}:*:secret:app/`;
  const Statement = [
    allow("secretsmanager:*", `${secrets}*`),
    deny("secretsmanager:GetSecretValue", `${secrets}private*`),
    allow("kms:*", keyArn),
  ];
  const principal = "user/app";
  await admin.createPrincipal({ principal });
  const policyDocument = JSON.stringify({ Version: "2012-10-17", Statement });
  await admin.putPolicy({ holder: principal, policyName: "app", policyDocument });
  const { accessKeyId, secretAccessKey } = await admin.createAccessKey({ principal });
  assert.ok(accessKeyId !== undefined && secretAccessKey !== undefined);
  return { accessKeyId, secretAccessKey };
}

async function applicationArnIn(on: Machine, alias: string): Promise<string> {
  const shown = await on.output(`holdfast key show ${alias} -o json`);
  return (JSON.parse(shown) as { Applications: { ARN: string } }).Applications.ARN;
}

/** Runs the commands under a heading of the manual, each in the region of its prompt. */
async function follow(
  [page, heading]: readonly [string, string],
  machines: Readonly<Record<string, Machine>>,
): Promise<void> {
  const commands = commandsOf(page, heading);
  assert.ok(commands.length > 0, heading);
  let token = "";
  for (const [prompt, line] of commands) {
    const on = machines[prompt] ?? assert.fail(prompt);
    if (line.startsWith("holdfast server init")) {
      // The machine's variables give its address, and its files stay in its own folder.
      const local = line.replace(/ --advertise \S+/, "").replace(/ \/(?!etc)\S+\//g, " ");
      delete on.environment["HOLDFAST_DEV"];
      await on.output("mkdir -p backups");
      await on.start(local).ready();
      on.loadAdminEnv();
      continue;
    }
    const { code, stdout, stderr } = await on.run(line.replace("TOKEN", token));
    assert.equal(code, 0, `${line}: ${stdout}${stderr}`);
    token = /hfr_\S+/.exec(stdout)?.[0] ?? token;
  }
}

describe("a primary region that is lost permanently", () => {
  const { machine, pathOf } = useMachines();

  async function startRegion(region: string, command = "holdfast server init") {
    const on = machine();
    const server = await on.start(`${command} --region ${region} --backup-to backups`).ready();
    on.loadAdminEnv();
    return [on, server] as const;
  }

  it("leaves a survivor that announces an override of protection once, and takes backups", async () => {
    await using receiver = await WebhookReceiver.start();
    // Only a node for development may call a receiver on loopback without TLS.
    const dev = "holdfast server dev --backup-every 2s";
    const [america, americaServer] = await startRegion(first, dev);
    const [europe] = await startRegion(second, dev);
    const invitation = await america.output("holdfast region invite --standby");
    await europe.output(`holdfast region join ${invitation.trim()} --yes`);
    Object.assign(europe.environment, { HOLDFAST_TOKEN: america.environment["HOLDFAST_TOKEN"] });
    using primary = clientOf(america);
    using standby = clientOf(europe);
    const eventTypes = ["protection.overridden", "token.created"];
    const { signingKey } = await primary.createWebhook({
      name: "security",
      url: receiver.url,
      eventTypes,
    });
    await america.output(
      "holdfast env create shop/prod/ && holdfast set -e shop/prod/ KEY=first --yes",
    );
    // Removing a variable that was only just added would need no override.
    await america.output("holdfast set -e shop/prod/ KEY=second --yes");
    await eventually(async () => {
      const [link] = (await primary.listRegions({})).regions;
      return link?.owed === 0 && (await standby.listWebhooks()).webhooks.length === 1;
    });

    await americaServer.stop("SIGKILL");
    await follow(["failover.md", "Fail over"], { [second]: europe });
    await europe.output("holdfast unset -e shop/prod/ KEY --yes --override-protection");
    const overriddenAt = Date.now();
    // Actions are announced in order, so a repeated override would arrive before this one.
    await europe.output("holdfast token create marker -e shop/prod/");
    await receiver.next("token.created");

    const overrides = receiver.deliveries.filter(({ body }) =>
      body.includes("protection.overridden"),
    );
    assert.deepEqual(
      overrides.map((each) => isSigned(each, signingKey)),
      [true],
    );
    await eventually(async () => {
      const { backup } = await standby.status();
      return Number(backup?.lastVerifiedAt) > overriddenAt;
    });
  });

  it("changes no client, even when the survivor is lost after it has got a new standby", async function () {
    const sops = requireSops(this);
    const [america, americaServer] = await startRegion(first);
    const [europe, europeServer] = await startRegion(second);
    const asia = machine();
    const { HOLDFAST_TOKEN } = america.environment;
    const invitation = await america.output("holdfast region invite --standby");
    await europe.output(`holdfast region join ${invitation.trim()} --yes`);
    Object.assign(europe.environment, { HOLDFAST_TOKEN });
    await america.output("holdfast key create --alias alias/sops");
    const keyArn = await applicationArnIn(america, "alias/sops");
    const credentials = await createApplication(america, keyArn);
    const sopsAt = (on: Machine) => {
      const variables = {
        AWS_REGION: first,
        AWS_ENDPOINT_URL_KMS: endpointOf(on),
        AWS_CA_BUNDLE: `${on.dataDir}/tls/ca.pem`,
        AWS_ACCESS_KEY_ID: credentials.accessKeyId,
        AWS_SECRET_ACCESS_KEY: credentials.secretAccessKey,
      };
      return programIn(sops, variables, pathOf(""));
    };
    const readable: Record<string, string> = {};
    const denied: string[] = [];
    const createSecrets = async (on: Machine, when: string): Promise<void> => {
      const { create } = applicationAt(on, credentials);
      readable[`app/${when}`] = String((await create(`app/${when}`)).ARN);
      denied.push(String((await create(`app/private-${when}`)).ARN));
    };
    const assertUnchangedAt = async (on: Machine): Promise<void> => {
      const { read } = applicationAt(on, credentials);
      for (const [name, arn] of Object.entries(readable)) {
        assert.match(arn, /^arn:aws:secretsmanager:us-east-1:/);
        for (const { ARN, SecretString } of [await read(arn), await read(name)]) {
          assert.deepEqual({ ARN, SecretString }, { ARN: arn, SecretString: name });
        }
      }
      for (const arn of denied) await assert.rejects(read(arn), { name: "AccessDeniedException" });
      assert.equal(await sopsAt(on)("decrypt", "secrets.yaml"), plain);
      assert.equal(await applicationArnIn(on, "alias/sops"), keyArn);
    };
    const untilReady = (active: Machine): Promise<unknown> =>
      eventually(async () => {
        using client = clientOf(active);
        const [link] = (await client.listRegions({})).regions;
        return link?.owed === 0 && (await active.run("holdfast region readiness")).code === 0;
      });
    writeFileSync(pathOf("plain.yaml"), plain);
    const encrypted = await sopsAt(america)("encrypt", "--kms", keyArn, "plain.yaml");
    writeFileSync(pathOf("secrets.yaml"), encrypted);
    await createSecrets(america, "before");
    await untilReady(america);

    await americaServer.stop("SIGKILL");
    await follow(["failover.md", "Fail over"], { [second]: europe });
    await createSecrets(europe, "during");
    const machines = { [second]: europe, [third]: asia, "10.0.0.31": asia };
    await follow(["failover.md", "Replace a lost region"], machines);
    Object.assign(asia.environment, { HOLDFAST_TOKEN });
    await createSecrets(europe, "after");
    await europe.output("holdfast key create --alias alias/late");
    const lateArn = await applicationArnIn(europe, "alias/late");
    await untilReady(europe);

    await assertUnchangedAt(europe);
    await assertUnchangedAt(asia);
    assert.match(lateArn, /^arn:aws:kms:us-east-1:/);
    assert.doesNotMatch((await europe.run("holdfast doctor")).stdout, /us-east-1/);

    await europeServer.stop("SIGKILL");
    await follow(["failover.md", "Fail over"], { [second]: asia });
    await createSecrets(asia, "last");

    await assertUnchangedAt(asia);
    assert.equal(await applicationArnIn(asia, "alias/late"), lateArn);
  });
});
