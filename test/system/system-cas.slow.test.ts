// A node whose machine trusts a company's CAs needs no CA setting for what it calls.
import assert from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "mocha";
import { variablesIn } from "../../src/base/env-file.ts";
import { Background, holdfast } from "../cli/background.ts";
import { fourFreePorts } from "../cli/dev-node.ts";
import { runHoldfast } from "../cli/run-holdfast.ts";
import { startIdentityProvider } from "../console/identity-provider.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { loopbackCertificate } from "../support/test-certificates.ts";
import { WebhookReceiver } from "../support/webhook-receiver.ts";
import { postgresDatabase } from "./rotated-database.ts";

describe("a node's calls to webhooks, providers and databases", () => {
  // Their test certificates share one name, so a store can hold only one of them.
  for (const [at, trusted] of ["webhook", "database", "provider"].entries()) {
    it(`succeed only for a ${trusted} whose CA is in the system's store`, async function () {
      await using home = await temporaryFolder();
      await using database = await postgresDatabase(this);
      await using provider = await startIdentityProvider(["https://localhost/unused"], {});
      const certificate = await loopbackCertificate();
      await using receiver = await WebhookReceiver.start(certificate);
      const { sslrootcert, ...place } = database.place;
      const folder = join(home.path, "certs");
      const file = join(folder, "0123abcd.0");
      mkdirSync(folder);
      writeFileSync(file, String([certificate.cert, sslrootcert, provider.ca][at]));
      const store = trusted === "webhook" ? { SSL_CERT_DIR: folder } : { SSL_CERT_FILE: file };
      const flags = `server dev --data-dir node --advertise 127.0.0.1:${await fourFreePorts()}`;
      await using server = new Background([...holdfast, ...flags.split(" ")], store, home.path);
      await server.prints(/Holdfast is ready/);
      const environment = variablesIn(readFileSync(join(home.path, "node/admin.env"), "utf8"));
      const type = (line: string, stdin?: string) =>
        runHoldfast(line.split(" "), { environment, stdin });
      const login = { username: "shop", password: "first" };
      await database.addUser(login);
      await type("secret create db --value-stdin", JSON.stringify({ ...place, ...login }));
      await type(`webhook create hook --url ${receiver.url}`);
      await type(`access provider put ci --issuer ${provider.issuer} --audience holdfast`);
      await type("access create role/job");
      await type("access provider bind ci role/job --claim sub=job");
      const HOLDFAST_TOKEN = await provider.workloadToken("job");

      const results = [
        await type("webhook test hook"),
        await type("rotation check db --function postgres-single-user"),
        await runHoldfast(["access", "whoami"], {
          environment: { ...environment, HOLDFAST_TOKEN },
        }),
      ];

      assert.deepEqual(
        results.map(({ exitCode }) => exitCode === 0),
        results.map((_, each) => each === at),
        JSON.stringify(results),
      );
    });
  }
});
