// sops, OpenTofu, the AWS Encryption SDK, the AWS CLI and Vault's seal, against a whole node.
import assert from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { buildClient, CommitmentPolicy, KMS, KmsKeyringNode } from "@aws-crypto/client-node";
import { after, before, describe, it } from "mocha";
import { findFreePorts } from "../../../cluster/local/free-ports.ts";
import { packageFolder } from "../../../src/base/package-folder.ts";
import { startDevNode, type DevNode } from "../../cli/dev-node.ts";
import { blocksOf } from "../../docs/code-blocks.ts";
import { platformProgram } from "../../support/kube-apiserver.ts";
import { requireCondaProgram, requireProgram, startServer } from "../../support/private-server.ts";
import { until } from "../../support/waiting.ts";
import { findAwsClis } from "../../system/secret-clients.ts";
import { clientVariables, programIn, requireSops } from "./programs.ts";

const keyId = "alias/app";
const guide = "docs/guides/encrypt-data.md";
const [tofuBlock = ""] = blocksOf(guide, "hcl");
const [sdkProgram = ""] = blocksOf(guide, "js");

let node: DevNode;
let arn: string;
/** These are the variables of a user who has only a grant on the key. */
let environment: Readonly<Record<string, string>>;

function ownFolder(name: string): string {
  const folder = join(node.folder, name);
  mkdirSync(folder);
  return folder;
}

async function open(): Promise<void> {
  node = await startDevNode();
  arn = (await node.client.createKey({ aliasName: keyId })).keyMetadata?.arn ?? "";
  await node.user("app");
  await node.holdfast(`key grant ${keyId} user/app decrypt`);
  const { accessKeyId = "", secretAccessKey = "" } = await node.client.createAccessKey({
    principal: "user/app",
  });
  const credentials = { AWS_ACCESS_KEY_ID: accessKeyId, AWS_SECRET_ACCESS_KEY: secretAccessKey };
  environment = { ...node.environment, HOLDFAST_TOKEN: "", ...credentials };
}

describe("the clients of AWS KMS, with a grant on one key", () => {
  before(open);
  after(() => node[Symbol.asyncDispose]());

  it("sops encrypts by ARN and by alias, and decrypts after a rotation", async function () {
    const folder = ownFolder("sops");
    const sops = programIn(requireSops(this), environment, folder);
    writeFileSync(join(folder, "plain.yaml"), "password: hunter2\n");
    const byAlias = ["--kms", arn.replace(/key\/.*/, keyId), "--encryption-context", "app:shop"];
    const encrypted = [
      await sops("encrypt", "--kms", arn, "plain.yaml"),
      await sops("encrypt", ...byAlias, "plain.yaml"),
    ];
    await node.holdfast(`key rotate ${keyId}`);

    for (const text of encrypted) {
      assert.doesNotMatch(text, /hunter2/);
      writeFileSync(join(folder, "encrypted.yaml"), text);
      assert.equal(await sops("decrypt", "encrypted.yaml"), "password: hunter2\n");
    }
  });

  it("sops works for a person who has only a token, until that is revoked", async function () {
    const folder = ownFolder("person");
    const principal = "user/ann";
    await node.client.createPrincipal({ principal });
    await node.holdfast(`key grant ${keyId} ${principal} decrypt`);
    const { token = "", tokenId = "" } = await node.client.createToken({ principal });
    const [profile = assert.fail("the guide has no profile")] = blocksOf(guide, "ini");
    const command = `'${process.execPath}' '${join(packageFolder(), "dist/src/cli/main.js")}'`;
    writeFileSync(join(folder, "config"), profile.replace("holdfast", command));
    writeFileSync(join(folder, "plain.yaml"), "password: hunter2\n");
    const variables = {
      ...environment,
      PATH: process.env["PATH"] ?? "",
      HOLDFAST_TOKEN: token,
      AWS_ACCESS_KEY_ID: "",
      AWS_SECRET_ACCESS_KEY: "",
      AWS_CONFIG_FILE: join(folder, "config"),
    };
    const sops = programIn(requireSops(this), variables, folder);

    writeFileSync(
      join(folder, "encrypted.yaml"),
      await sops("encrypt", "--kms", arn, "plain.yaml"),
    );
    assert.equal(await sops("decrypt", "encrypted.yaml"), "password: hunter2\n");
    const { records } = await node.client.searchAudit({ action: "Decrypt", principal });
    assert.equal(records.length, 1);

    await node.client.deleteToken({ principal, tokenId });
    await assert.rejects(sops("decrypt", "encrypted.yaml"));
  });

  it("OpenTofu encrypts its state", async function () {
    const folder = ownFolder("tofu");
    const tofu = programIn(platformProgram(this, "tofu", "opentofu"), environment, folder);
    const encryption = tofuBlock.replace("alias/state", keyId);
    writeFileSync(join(folder, "main.tf"), `${encryption}output "password" { value = "hunter2" }`);

    await tofu("apply", "-auto-approve");

    assert.doesNotMatch(readFileSync(join(folder, "terraform.tfstate"), "utf8"), /hunter2/);
    assert.equal(await tofu("output", "-raw", "password"), "hunter2");
  });

  it("the AWS Encryption SDK encrypts a message that is larger than a call", async () => {
    const ca = readFileSync(environment["AWS_CA_BUNDLE"] ?? "", "utf8");
    const kms = new KMS({
      endpoint: environment["AWS_ENDPOINT_URL_KMS"] ?? assert.fail(),
      region: "us-east-1",
      credentials: {
        accessKeyId: environment["AWS_ACCESS_KEY_ID"] ?? "",
        secretAccessKey: environment["AWS_SECRET_ACCESS_KEY"] ?? "",
      },
      requestHandler: { httpsAgent: { ca, keepAlive: false } },
    });
    // Its declarations do not compile with exactOptionalPropertyTypes.
    const clientProvider = () => kms as never;
    const keyring = new KmsKeyringNode({ generatorKeyId: arn, clientProvider });
    const { encrypt, decrypt } = buildClient(CommitmentPolicy.REQUIRE_ENCRYPT_REQUIRE_DECRYPT);
    const message = Buffer.alloc(100_000, "data");

    const { result } = await encrypt(keyring, message, { encryptionContext: { app: "shop" } });

    assert.deepEqual((await decrypt(keyring, result)).plaintext, message);
  });

  it("the guide's program for the Encryption SDK runs", async () => {
    // The program finds the SDK in the package's folder.
    const run = programIn(process.execPath, { ...environment, KEY_ARN: arn }, packageFolder());

    assert.equal(await run("--input-type=module", "--eval", sdkProgram), "the invoice\n");
  });

  it("the AWS CLI encrypts what the holdfast command decrypts", async function () {
    const [found] = await findAwsClis();
    const program = found?.program ?? requireProgram(this, { places: [], install: "the AWS CLI" });
    const folder = ownFolder("aws");
    const path = { PATH: process.env["PATH"] ?? "" };
    const run = programIn(program, { ...environment, ...path }, folder);
    const endpoint = ["--endpoint-url", environment["AWS_ENDPOINT_URL_KMS"] ?? assert.fail()];
    writeFileSync(join(folder, "plain"), "hunter2");

    const words = `kms encrypt --key-id ${keyId} --plaintext fileb://plain --encryption-context a=b`;
    const { CiphertextBlob } = JSON.parse(await run(...endpoint, ...words.split(" "))) as {
      CiphertextBlob: string;
    };

    const ciphertextBlob = Buffer.from(CiphertextBlob, "base64");
    const request = { ciphertextBlob, encryptionContext: { a: "b" } };
    const { plaintext = [] } = await node.client.decrypt(request);
    assert.equal(Buffer.from(plaintext).toString(), "hunter2");
  });

  it("Vault unseals itself after a restart and a rotation", async function () {
    const program = requireCondaProgram(this, "vault", "vault");
    const folder = ownFolder("vault");
    const [port] = await findFreePorts(1);
    const address = `127.0.0.1:${port}`;
    const endpoint = environment["AWS_ENDPOINT_URL_KMS"];
    const configuration = {
      disable_mlock: true,
      api_addr: `http://${address}`,
      storage: { file: { path: join(folder, "data") } },
      listener: { tcp: { address, tls_disable: true } },
      seal: { awskms: { kms_key_id: keyId, region: "us-east-1", endpoint } },
      reporting: { license: { enabled: false } },
    };
    writeFileSync(join(folder, "config.json"), JSON.stringify(configuration));
    const start = () =>
      startServer(program, ["server", "-config", join(folder, "config.json")], {
        ready: /Vault server started/,
        environment: clientVariables(environment, folder),
      });
    const call = async (path: string, init?: RequestInit) =>
      (await (await fetch(`http://${address}/v1/sys/${path}`, init)).json()) as {
        sealed?: boolean;
      };
    const isUnsealed = async () => (await call("seal-status")).sealed === false;
    const first = await start();
    await call("init", { method: "PUT", body: '{"recovery_shares":1,"recovery_threshold":1}' });
    await until("Vault is unsealed", isUnsealed);
    await first[Symbol.asyncDispose]();
    await node.holdfast(`key rotate ${keyId}`);

    await using second = await start();

    await until("Vault is unsealed again", isUnsealed);
    assert.match(second.said(), /unsealed with stored key/);
  });
});
