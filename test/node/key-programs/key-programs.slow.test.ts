// The key programs of the installed package, called as a node calls them: against real Vault, and
// against a KMS on loopback that checks each signature with AWS's own signer.
import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { buffer, text } from "node:stream/consumers";
import { promisify } from "node:util";
import { after, before, describe, it } from "mocha";
import { findFreePorts } from "../../../cluster/local/free-ports.ts";
import { administratorOf, mintCredentials } from "../../../cluster/local/credentials.ts";
import { startNode } from "../../../src/node/assembly.ts";
import { loadConfiguration } from "../../../src/node/config/config.ts";

import { grpcFace } from "../../conformance/grpc-face.ts";
import { untilServing, writeConfiguration } from "../../conformance/one-node-region.ts";
import { builtExecutable } from "../../support/built-executable.ts";
import { installedFromTarball } from "../../support/installed-package.ts";
import { closedPort, freePort, requireProgram, startServer } from "../../support/private-server.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { loopbackCertificate } from "../../support/test-certificates.ts";
import { awsKey, keyArn, startLoopbackAws, type LoopbackAws } from "./loopback-aws.ts";
import { quietHost } from "../../support/node-host.ts";

type Environment = Readonly<Record<string, string>>;
type Program = readonly [string, ...string[]];

describe("the key programs of the installed package", () => {
  testKeyPrograms(installedFromTarball);
});

describe("the key programs as links to the executable", () => {
  testKeyPrograms(builtExecutable);
});

function testKeyPrograms(install: () => Promise<{ readonly bin: string }>): void {
  const key = randomBytes(32);
  const opened: AsyncDisposable[] = [];
  let bin: string;
  let folder: string;

  before(async () => {
    ({ bin } = await install());
    const temporary = await temporaryFolder();
    opened.push(temporary);
    folder = temporary.path;
  });

  after(async () => {
    for (const each of opened.reverse()) await each[Symbol.asyncDispose]();
  });

  function file(name: string, content: string): string {
    writeFileSync(join(folder, name), content);
    return join(folder, name);
  }

  /** Rejects with what the program wrote to standard error. */
  async function run([program, ...words]: Program, input: Buffer, more: Environment) {
    const env = {
      PATH: process.env["PATH"],
      HOME: folder,
      HOLDFAST_REGION: "eu-west-1",
      AWS_EC2_METADATA_DISABLED: "true",
      ...more,
    };
    const child = spawn(program, words, { env });
    child.stdin.on("error", () => undefined).end(input);
    const [output, errors] = await Promise.all([
      buffer(child.stdout),
      text(child.stderr),
      once(child, "close"),
    ]);
    if (child.exitCode === 0) return output;
    assert.equal(output.length, 0);
    assert.equal(errors.trimEnd().split("\n").length, 1, errors);
    throw new Error(errors);
  }

  async function assertRoundTrip(program: Program, environment: Environment): Promise<Buffer> {
    const wrapped = await run([...program, "wrap"], key, environment);
    assert.ok(!wrapped.includes(key) && !wrapped.includes(key.toString("base64")));
    assert.deepEqual(await run([...program, "unwrap"], wrapped, environment), key);
    return wrapped;
  }

  describe("holdfast-vault-transit", () => {
    let vault: (...words: string[]) => Promise<string>;
    let program: Program;
    let server: Environment;
    let token: string;

    before(async function () {
      const binary = requireProgram(this, {
        places: (process.env["PATH"] ?? "").split(delimiter).map((each) => join(each, "vault")),
        install: "micromamba create -y -p FOLDER -c conda-forge vault, and have FOLDER/bin in PATH",
      });
      const address = `127.0.0.1:${await freePort()}`;
      const words = ["server", "-dev-tls", `-dev-tls-cert-dir=${folder}`, "-dev-no-store-token"];
      const listen = [`-dev-listen-address=${address}`, "-dev-root-token-id=root"];
      opened.push(await startServer(binary, [...words, ...listen], { ready: /Root Token: root/ }));
      server = { VAULT_ADDR: `https://${address}`, VAULT_CACERT: join(folder, "vault-ca.pem") };
      const env = { ...server, HOME: folder, VAULT_TOKEN: "root" };
      vault = async (...command) => (await promisify(execFile)(binary, command, { env })).stdout;
      await vault("secrets", "enable", "transit");
      await vault("write", "-f", "transit/keys/holdfast");
      const policy = ["encrypt", "decrypt"]
        .map((action) => `path "transit/${action}/holdfast" { capabilities = ["update"] }`)
        .join("\n");
      await vault("policy", "write", "holdfast", file("policy.hcl", policy));
      token = await vault("token", "create", "-policy=holdfast", "-field=token");
      program = [join(bin, "holdfast-vault-transit"), "--key", "holdfast"];
    });

    it("unwraps after the transit key was rotated, and for the same region only", async () => {
      const environment = { ...server, VAULT_TOKEN: token };
      const wrapped = await assertRoundTrip(program, environment);
      await vault("write", "-f", "transit/keys/holdfast/rotate");

      const unwrap = (more: Environment) =>
        run([...program, "unwrap"], wrapped, { ...environment, ...more });

      assert.deepEqual(await unwrap({ HOLDFAST_CLUSTER_ID: "restored" }), key);
      await assert.rejects(unwrap({ HOLDFAST_REGION: "us-east-1" }), /authentication failed/);
    });

    it("logs in with an AppRole", async () => {
      const role = "auth/approle/role/node";
      await vault("auth", "enable", "approle");
      await vault("write", role, "token_policies=holdfast", "role_id=node");
      const secretId = await vault("write", "-f", "-field=secret_id", `${role}/secret-id`);

      const login = ["--role-id", "node", "--secret-id-file", file("secret-id", `${secretId}\n`)];
      await assertRoundTrip([...program, ...login], server);
    });

    it("says in one line what is wrong", async () => {
      const cases: [Environment, RegExp][] = [
        [{ VAULT_TOKEN: "" }, /No Vault token/],
        [{ VAULT_TOKEN: "wrong" }, /403: .*permission denied.* Check that the token is valid/],
        [{ VAULT_TOKEN_FILE: join(folder, "none") }, /Cannot read .*none \(ENOENT\)/],
        [{ VAULT_CACERT: file("other.pem", (await loopbackCertificate()).cert) }, /CERT|VERIFY/],
        [{ VAULT_ADDR: `https://127.0.0.1:${closedPort}` }, /ECONNREFUSED/],
        [{ VAULT_ADDR: "127.0.0.1:8200" }, /must be an https:\/\/ URL/],
      ];
      for (const [more, message] of cases) {
        const environment = { ...server, VAULT_TOKEN: token, ...more };
        await assert.rejects(run([...program, "wrap"], key, environment), message);
      }
    });

    it("unseals a node again after a restart", async () => {
      const [grpc, https, peer] = (await findFreePorts(3)).map((port) => `127.0.0.1:${port}`);
      assert.ok(grpc !== undefined && https !== undefined && peer !== undefined);
      const credentials = mintCredentials("administrator");
      const tls = await loopbackCertificate();
      const flags = Object.entries({
        "--address": server["VAULT_ADDR"] ?? "",
        "--ca-file": server["VAULT_CACERT"] ?? "",
        "--token-file": file("token", `${token}\n`),
      }).flat();
      const configuration = loadConfiguration(
        await writeConfiguration(folder, {
          listen: { grpc, https, peer },
          tls,
          administrator: administratorOf(credentials),
          unseal: [{ kind: "command", program: [...program, ...flags], timeoutMs: 60_000 }],
        }),
      );
      const callNewNode = async (operation: string, request: object): Promise<string> => {
        const node = await startNode(configuration, quietHost);
        try {
          await using face = grpcFace(grpc, { ca: tls.cert, token: credentials.token });
          await untilServing(face);
          return JSON.stringify(await face.call(operation, request));
        } finally {
          await node.close(0);
        }
      };

      const ClientRequestToken = "0".repeat(32);
      await callNewNode("CreateSecret", { Name: "db", SecretString: "kept", ClientRequestToken });

      assert.match(await callNewNode("GetSecretValue", { SecretId: "db" }), /"kept"/);
    });
  });

  describe("holdfast-aws-kms", () => {
    let aws: LoopbackAws;
    let program: Program;
    let endpoint: Environment;
    const fromEnvironment = {
      AWS_ACCESS_KEY_ID: awsKey.accessKeyId,
      AWS_SECRET_ACCESS_KEY: awsKey.secretAccessKey,
    };

    before(async () => {
      aws = await startLoopbackAws();
      opened.push(aws);
      program = [join(bin, "holdfast-aws-kms"), "--key-id", keyArn];
      endpoint = { AWS_ENDPOINT_URL: aws.url };
    });

    it("unwraps for the same region only", async () => {
      const environment = { ...endpoint, ...fromEnvironment };
      const wrapped = await assertRoundTrip(program, environment);

      await assert.rejects(
        run([...program, "unwrap"], wrapped, { ...environment, HOLDFAST_REGION: "us-east-1" }),
        /kms:Decrypt with arn:.* failed: InvalidCiphertextException/,
      );
    });

    it("takes credentials from a profile, a web identity and a container endpoint", async () => {
      const profiles = [
        "[default]\r\naws_access_key_id = other\r\naws_secret_access_key = other",
        `[node]\r\naws_access_key_id=${awsKey.accessKeyId}`,
        `aws_secret_access_key = ${awsKey.secretAccessKey}\r\n`,
      ].join("\r\n");
      const tokenFile = file("identity", "workload-token\n");
      const sources: Environment[] = [
        { AWS_SHARED_CREDENTIALS_FILE: file("credentials", profiles), AWS_PROFILE: "node" },
        { AWS_WEB_IDENTITY_TOKEN_FILE: tokenFile, AWS_ROLE_ARN: "arn:aws:iam::1:role/node" },
        {
          AWS_CONTAINER_CREDENTIALS_FULL_URI: `${aws.url}/container`,
          AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE: tokenFile,
        },
      ];
      for (const source of sources) await assertRoundTrip(program, { ...endpoint, ...source });
    });

    it("uses the keys of a profile that has a role only to assume it", async () => {
      const { accessKeyId, secretAccessKey } = awsKey;
      const keys = `[self]\naws_access_key_id=${accessKeyId}\naws_secret_access_key=${secretAccessKey}`;
      const role = "[profile self]\nrole_arn=arn:aws:iam::1:role/node\nsource_profile=self";
      const profile = {
        AWS_SHARED_CREDENTIALS_FILE: file("credentials", keys),
        AWS_CONFIG_FILE: file("config", role),
        AWS_PROFILE: "self",
        AWS_ENDPOINT_URL_STS: aws.url,
      };

      // The keys alone would work, and the mock lets nobody assume a role.
      await assert.rejects(
        run([...program, "wrap"], key, { ...endpoint, ...profile }),
        /Cannot get AWS credentials/,
      );
    });

    it("reads an instance role by IMDSv2", async () => {
      const metadata = {
        AWS_EC2_METADATA_DISABLED: "false",
        AWS_EC2_METADATA_SERVICE_ENDPOINT: aws.url,
      };

      await assertRoundTrip(program, { ...endpoint, ...metadata });
    });

    it("says in one line what is wrong, and never shows a credential", async () => {
      const wrong = { ...fromEnvironment, AWS_SESSION_TOKEN: "hush" };
      const cases: [Environment, RegExp][] = [
        [{}, /No AWS credentials .* AWS_EC2_METADATA_DISABLED is set/],
        [{ AWS_PROFILE: "none" }, /has no access key for the profile "none"/],
        [{ ...fromEnvironment, AWS_ACCESS_KEY_ID: "HFKAAAAA" }, /an access key of Holdfast/],
        [wrong, /InvalidSignatureException The signature does not match\.\n$/],
      ];
      for (const [more, message] of cases) {
        await assert.rejects(run([...program, "wrap"], key, { ...endpoint, ...more }), message);
      }
    });
  });
}
