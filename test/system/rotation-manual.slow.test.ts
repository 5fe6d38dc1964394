// What docs/guides/rotation.md shows and promises, on a real region.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "mocha";
import { packageFolder } from "../../src/base/package-folder.ts";
import { parseSchedule } from "../../src/core/secrets/schedule-expression.ts";
import { holdfastProgram } from "../cli/run-holdfast.ts";
import { oauthProvider } from "../support/oauth-provider.ts";
import { isShown, stepsBelow } from "./readme-walk.ts";
import { postgresDatabase } from "./rotated-database.ts";
import { clientOf, killLeader, untilRotated } from "./rotated-secrets.ts";
import { TestRegion } from "./test-region.ts";
import { until } from "../support/waiting.ts";

const manual = readFileSync(join(packageFolder(), "docs/guides/rotation.md"), "utf8");

describe("the rotation manual", () => {
  let region: TestRegion;
  before(async () => {
    region = await TestRegion.open();
  });
  after(() => region[Symbol.asyncDispose]());

  /** Everything that the command printed, whatever its exit code. */
  function typed(command: string, environment: object): Promise<string> {
    const holdfast = `holdfast() { '${process.execPath}' '${holdfastProgram}' "$@"; }`;
    const env = { PATH: process.env["PATH"], ...region.environment, ...environment };
    return new Promise((resolve) => {
      execFile("bash", ["-c", `${holdfast}\nexec 2>&1\n${command}`], { env }, (_error, printed) => {
        resolve(printed);
      });
    });
  }

  it("rotates a PostgreSQL user as its example shows", async function () {
    await using database = await postgresDatabase(this);
    await database.addUser({ username: "shop", password: "first" });
    const { host, port, sslrootcert } = database.place;
    const caFile = join(region.home, "postgres-ca.pem");
    writeFileSync(caFile, String(sslrootcert));
    const steps = stepsBelow("## Example: a PostgreSQL user", manual);
    assert.equal(steps.length, 6);

    for (const { command, shown } of steps) {
      const printed = await typed(command, { PGHOST: host, PGPORT: port, PGSSLROOTCERT: caFile });

      assert.ok(isShown(shown, printed), `$ ${command}\n${printed}\ninstead of\n${shown}`);
    }
  });

  it("loses no stored OAuth refresh token when the leader is killed", async () => {
    await using provider = await oauthProvider();
    using client = clientOf(region);
    const secretString = JSON.stringify(await provider.secret());
    const { arn: secretId = "" } = await client.createSecret({ name: "oauth", secretString });
    const rotationLambdaArn = "oauth-refresh-token";

    const { versionId } = await client.rotateSecret({ secretId, rotationLambdaArn });
    await until("the new token is stored", async () => {
      const stored = await client.getSecretValue({ secretId, versionId }).catch(() => undefined);
      return stored !== undefined;
    });
    await killLeader(region);

    await untilRotated({ client, arn: secretId }, versionId);
    const { secretString: current = "" } = await client.getSecretValue({ secretId });
    assert(
      await provider.isValid((JSON.parse(current) as { refresh_token: string }).refresh_token),
    );
    assert.equal(provider.requests, 1);
  });

  it("lists valid schedules", () => {
    const reference = readFileSync(join(packageFolder(), "docs/reference/formats.md"), "utf8");
    const expressions = `${manual}${reference}`.match(/(?:rate|cron)\(.*?\)/g) ?? [];

    assert.ok(expressions.length >= 7);
    for (const expression of expressions) assert.ok(parseSchedule(expression).ok, expression);
  });
});
