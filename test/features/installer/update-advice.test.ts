// A command that meets a format or an error code of a later release prints the installer's line.
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Metadata, Server, ServerCredentials, status, type handleUnaryCall } from "@grpc/grpc-js";
import { after, before, describe, it } from "mocha";
import { publicService } from "../../../src/contract/public-services.ts";
import { runHoldfast } from "../../cli/run-holdfast.ts";
import { temporaryFolder, type TemporaryFolder } from "../../support/temporary-folder.ts";
import { loopbackCertificate } from "../../support/test-certificates.ts";

describe("a command that is too old", () => {
  const later = new Server();
  let folder: TemporaryFolder;
  let environment: Record<string, string>;
  let installUrl: string | undefined;
  let line: string;

  /** Fails with the error code that the request has as the secret's name. */
  const describeSecret: handleUnaryCall<{ secretId: string }, object> = ({ request }, respond) => {
    const metadata = new Metadata();
    metadata.set("holdfast-refusal", request.secretId);
    respond({ code: status.FAILED_PRECONDITION, details: "It failed.", metadata });
  };
  const getStatus: handleUnaryCall<object, object> = (_call, respond) => {
    respond(null, { installUrl, releaseFeatureLevel: 99 });
  };

  before(async () => {
    folder = await temporaryFolder();
    const { cert, key } = await loopbackCertificate();
    const caFile = join(folder.path, "ca.pem");
    writeFileSync(caFile, cert);
    later.addService(publicService("SecretsManager"), { DescribeSecret: describeSecret });
    later.addService(publicService("Cluster"), { Status: getStatus });
    const pair = { cert_chain: Buffer.from(cert), private_key: Buffer.from(key) };
    const port = await new Promise((resolve) => {
      later.bindAsync("127.0.0.1:0", ServerCredentials.createSsl(null, [pair]), (_error, bound) => {
        resolve(bound);
      });
    });
    const HOLDFAST_ENDPOINT = `127.0.0.1:${String(port)}`;
    environment = { HOLDFAST_ENDPOINT, HOLDFAST_TOKEN: "hft_any", HOLDFAST_CA_FILE: caFile };
    line = `curl -fsSL --cacert ${caFile} https://localhost/install.sh | sh -s -- --ca-file ${caFile}`;
  });

  after(async () => {
    later.forceShutdown();
    await folder[Symbol.asyncDispose]();
  });

  async function failWith(code: string, url?: string, ...flags: string[]): Promise<string> {
    installUrl = url;
    const run = await runHoldfast(["secret", "show", code, ...flags], { environment });
    assert.equal(run.exitCode, 1);
    return run.stderr;
  }

  it("prints the server's line after an unknown error code", async () => {
    const printed = await failWith("of_a_later_release", "https://localhost/install.sh");

    assert.ok(printed.endsWith(`run:\n  ${line}\n`), printed);
  });

  it("puts the line into the hint of JSON output", async () => {
    const printed = await failWith("later", "https://localhost/install.sh", "-o", "json");

    assert.ok((JSON.parse(printed) as { Error: { Hint: string } }).Error.Hint.includes(line));
  });

  it("prints nothing of the kind after a known code", async () => {
    assert.doesNotMatch(
      await failWith("secret_deleted", "https://localhost/install.sh"),
      /too old/,
    );
  });

  for (const url of [undefined, "http://localhost/install.sh"]) {
    it(`prints no line if the server's installer is ${url ?? "off"}`, async () => {
      assert.match(await failWith("later", url), /too old\. Install your server's version\.\n$/);
    });
  }

  const files = {
    "profiles.json": [`{ "version": 2 }`, ["profile", "list"]],
    "holdfast.yaml": ["version: 4\nnew: key\nserver: https://127.0.0.9\n", ["list"]],
  } as const;
  for (const [name, [content, words]] of Object.entries(files)) {
    it(`names the server that it came from after a later format of ${name}`, async () => {
      const settings = join(folder.path, name, "holdfast");
      mkdirSync(settings, { recursive: true });
      writeFileSync(join(settings, name), content, { mode: 0o600 });
      writeFileSync(join(settings, "installed-from"), "https://localhost\n\n");

      const own = { XDG_CONFIG_HOME: join(folder.path, name) };
      const { stderr } = await runHoldfast(words, { environment: own, cwd: settings });

      assert.ok(stderr.endsWith("\n  curl -fsSL https://localhost/install.sh | sh\n"), stderr);
    });
  }
});
