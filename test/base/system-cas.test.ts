// The shared TLS context starts from the default store of Node.js, which is a setting of the whole
// process. So each case has a process of its own.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { createServer } from "node:tls";
import { promisify } from "node:util";
import { describe, it } from "mocha";
import { packageFolder } from "../../src/base/package-folder.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { loopbackCertificate } from "../support/test-certificates.ts";

const program = `
  import { connect } from "node:tls";
  const { systemCas, systemContext } = await import(process.argv[1]);
  systemCas();
  // From now on, OpenSSL's own store has the CA whether or not systemCas() has it.
  process.env.SSL_CERT_FILE = "ca.pem";
  const isTrusted = (secureContext) => new Promise((resolve) => {
    const socket = connect({ host: "127.0.0.1", port: Number(process.argv[2]), secureContext });
    socket.on("secureConnect", () => resolve(true)).on("error", () => resolve(false));
  });
  const bySystem = await isTrusted(systemContext());
  console.log(JSON.stringify({ bySystem, byDefault: await isTrusted(undefined) }));
  process.exit();`;

/** Which contexts trust a server whose CA is in the file `ca.pem`. */
async function findTrust(env: NodeJS.ProcessEnv): Promise<unknown> {
  await using folder = await temporaryFolder();
  const certificate = await loopbackCertificate();
  writeFileSync(join(folder.path, "ca.pem"), certificate.cert);
  const server = createServer(certificate, (socket) => socket.on("error", () => undefined));
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  const module = join(packageFolder(), "src/base/system-cas.ts");
  const args = ["--input-type=module", "-e", program, module, String(port)];
  try {
    const { stdout } = await promisify(execFile)(process.execPath, args, { cwd: folder.path, env });
    return JSON.parse(stdout);
  } finally {
    server.close();
  }
}

describe("the TLS context for the system's CAs", () => {
  it("trusts a CA of the system, without adding it to the default store", async () => {
    const trust = await findTrust({ SSL_CERT_FILE: "ca.pem" });

    assert.deepEqual(trust, { bySystem: true, byDefault: false });
  });

  it("trusts no other CA", async () => {
    assert.deepEqual(await findTrust({}), { bySystem: false, byDefault: false });
  });

  it("does not start from a default store that an option has replaced", async () => {
    const env = { NODE_OPTIONS: "--use-openssl-ca" };

    assert.deepEqual(await findTrust(env), { bySystem: false, byDefault: true });
  });
});
