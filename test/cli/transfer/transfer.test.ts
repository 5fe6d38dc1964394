// `holdfast import` and `export` as processes: with files, a real Vault, and a second node as AWS.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { after, before, describe, it } from "mocha";
import { ampleLimits } from "../../../cluster/local/ample-limits.ts";
import { packageFolder } from "../../../src/base/package-folder.ts";
import { RegionDestination } from "../../../src/cli/transfer/region.ts";
import { policyText } from "../../access/example-policy.ts";
import { requireProgram } from "../../support/private-server.ts";
import { isShown, stepsBelow } from "../../system/readme-walk.ts";
import { holdfastProgram, runHoldfast } from "../run-holdfast.ts";
import { killOnceWritten } from "./killed-import.ts";
import {
  startRegion,
  startVault,
  vaultProgram,
  type TestRegion,
  type TestVault,
} from "./stores.ts";

describe("import and export", function () {
  this.timeout(120_000);

  let region: TestRegion;
  let aws: TestRegion;
  let environment: Record<string, string>;

  before(async () => {
    region = await startRegion();
    // The importer starts above this rate, and must slow down.
    const requestsPerSecond = { ...ampleLimits.requestsPerSecond, listSecretVersionIds: 2 };
    aws = await startRegion({ ...ampleLimits, requestsPerSecond });
    environment = { ...region.environment, ...aws.asAws };
  });

  after(async () => {
    await Promise.all([region, aws].map((each) => each[Symbol.asyncDispose]()));
  });

  /** Returns all that it printed. Every value in these tests that must not show has "hunter". */
  async function holdfast(line: string, exitCode = 0, more = {}): Promise<string> {
    const args = line.split(" ").map((word) => word.replace("FOLDER", region.folder));
    const run = await runHoldfast(args, { environment: { ...environment, ...more } });
    const printed = run.stderr + run.stdout;
    assert.equal(run.exitCode, exitCode, printed);
    assert.doesNotMatch(printed, /hunter/);
    return printed;
  }

  function file(name: string, content: object): void {
    writeFileSync(join(region.folder, name), JSON.stringify(content));
  }

  async function valueOf(secretId: string, versionStage?: string, { client } = region) {
    const { secretString, secretBinary = [] } = await client.getSecretValue({
      secretId,
      versionStage,
    });
    return secretString ?? Buffer.from(secretBinary);
  }

  async function followManual(heading: string, least: number): Promise<void> {
    const page = readFileSync(join(packageFolder(), "docs/import-export.md"), "utf8");
    const steps = stepsBelow(heading, page);
    assert.ok(steps.length >= least, `${steps.length} commands`);
    const prelude = `exec 2>&1; holdfast() { '${process.execPath}' '${holdfastProgram}' "$@"; }`;
    for (const { command, shown } of steps) {
      const child = spawn("bash", ["--norc", "-c", `${prelude}\n${command}`], {
        cwd: region.folder,
        env: { PATH: process.env["PATH"], ...environment },
        stdio: ["ignore", "pipe", "inherit"],
      });
      const [printed] = await Promise.all([text(child.stdout), once(child, "close")]);
      assert.ok(isShown(shown, printed), `$ ${command}\n${printed}\ninstead of\n${shown}`);
      if (shown === "") assert.equal(child.exitCode, 0, printed);
    }
  }

  describe("with files", () => {
    it("work as the manual shows", async () => {
      await followManual("## Files", 6);
      await followManual("## Export", 3);

      assert.equal(statSync(join(region.folder, "api.env")).mode & 0o777, 0o600);
      assert.deepEqual(
        readdirSync(region.folder).filter((name) => name.endsWith(".new")),
        [],
      );
    });

    it("write nothing while an entry is invalid or in conflict", async () => {
      await region.client.createSecret({ name: "a/old", secretString: "hunter1" });
      file("a.json", {
        ok: "hunter2",
        old: "hunter3",
        big: "hunter".repeat(11_000),
        "a b": "hunter",
      });

      const plan = await holdfast("import FOLDER/a.json --prefix a/ --yes", 1);

      assert.match(plan, /^conflict a\/old: exists and differs in value$/m);
      assert.match(plan, /^invalid +a\/big: its value has 66000 bytes; the limit is 65536$/m);
      assert.match(plan, /^invalid +a\/a b: a name has/m);
      await assert.rejects(valueOf("a/ok"), { code: "secret_not_found" });

      await holdfast("import FOLDER/a.json --prefix a/ --yes --skip-invalid --existing skip");
      assert.deepEqual([await valueOf("a/ok"), await valueOf("a/old")], ["hunter2", "hunter1"]);

      await holdfast("import FOLDER/a.json --prefix a/ --yes --skip-invalid --existing overwrite");
      assert.equal(await valueOf("a/old"), "hunter3");
      assert.equal(await valueOf("a/old", "AWSPREVIOUS"), "hunter1");
    });

    it("ask on a terminal, and write only after a yes", async () => {
      file("t.json", { asked: "hunter2" });
      const answer = (stdin: string) =>
        runHoldfast(["import", join(region.folder, "t.json")], {
          environment,
          stdin,
          onTerminal: true,
        });

      assert.match((await answer("no\n")).stdout, /create +asked[^]*Nothing was changed/);
      await assert.rejects(valueOf("asked"), { code: "secret_not_found" });
      assert.equal((await answer("yes\n")).exitCode, 0);
      assert.equal(await valueOf("asked"), "hunter2");
    });

    it("end with the same result when a killed import is run again", async () => {
      const values = Object.fromEntries(
        Array.from({ length: 700 }, (_, at) => [`k${at}`, `hunter${at}`]),
      );
      file("many.json", values);
      const args = ["import", join(region.folder, "many.json"), "--prefix", "many/", "--yes"];

      assert.ok(await killOnceWritten(region, "many/k0", args, {}));
      assert.match(
        await holdfast(args.join(" ")),
        /^Plan: (500 unchanged, 200 to create|700 unchanged)\.$/m,
      );

      await holdfast("export FOLDER/back.json --prefix many/");
      assert.deepEqual(JSON.parse(readFileSync(join(region.folder, "back.json"), "utf8")), values);
      assert.match(await holdfast("export FOLDER/back.json --prefix a/", 2), /exists/);
    });
  });

  describe("with AWS", () => {
    it("keep versions, labels, tags, policies, dates and ARNs, and slow down when throttled", async () => {
      const { client } = aws;
      const secretId = "billing/db";
      const tags = [{ key: "team", value: "pay" }];
      await client.createSecret({
        name: secretId,
        description: "d",
        tags,
        secretString: "hunter1",
      });
      for (const secretString of ["hunter2", "hunter3"]) {
        await client.putSecretValue({ secretId, secretString });
      }
      await client.putSecretValue({ secretId, secretString: "hunter4", versionStages: ["NEXT"] });
      const resourcePolicy = policyText({
        Effect: "Deny",
        Principal: { AWS: "arn:aws:iam::000000000000:user/alice" },
        Action: "secretsmanager:GetSecretValue",
        Resource: "*",
      });
      await client.putResourcePolicy({ secretId, resourcePolicy });
      await client.createSecret({ name: "billing/key", secretBinary: Uint8Array.of(0, 255) });
      await client.createSecret({ name: "billing/empty" });
      await client.createSecret({ name: "billing/old", secretString: "hunter" });
      await client.deleteSecret({ secretId: "billing/old" });
      const all = async ({ client: from }: TestRegion, id: string) => {
        const described = await from.describeSecret({ secretId: id });
        const { versions } = await from.listSecretVersionIds({
          secretId: id,
          includeDeprecated: true,
        });
        return {
          ...described,
          lastAccessedDate: undefined,
          versions: versions.map((each) => [each.versionId, each.versionStages, each.createdDate]),
          policy: (await from.getResourcePolicy({ secretId: id })).resourcePolicy,
        };
      };

      await followManual("## AWS Secrets Manager", 2);

      for (const id of [secretId, "billing/key", "billing/empty"]) {
        assert.deepEqual(await all(region, id), await all(aws, id));
      }
      assert.equal(await valueOf(secretId, "NEXT"), "hunter4");
      assert.deepEqual(await valueOf("billing/key"), Buffer.of(0, 255));

      await client.putSecretValue({ secretId, secretString: "hunter5" });
      await holdfast("import aws:billing/db --yes --existing overwrite");
      assert.equal(await valueOf(secretId), "hunter5");
    });

    it("skip replicas, and note what only AWS has", async () => {
      const arn = (name: string) =>
        `arn:aws:secretsmanager:us-east-1:111122223333:secret:${name}-AbCdEf`;
      const Tags = [{ Key: "aws:cloudformation:stack-name", Value: "db" }];
      const SecretList = [
        { ARN: arn("rds!db"), Name: "rds!db", OwningService: "rds", RotationEnabled: true, Tags },
        { ARN: arn("replica"), Name: "replica", PrimaryRegion: "eu-west-1" },
      ];
      // A node cannot be given these fields.
      const server = createServer((request, response) => {
        void text(request).then((body) => {
          response.end(
            JSON.stringify(SecretList.find(({ ARN }) => body.includes(ARN)) ?? { SecretList }),
          );
        });
      }).listen(0, "127.0.0.1");
      await once(server, "listening");
      const AWS_ENDPOINT_URL = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;

      const plan = await holdfast("import aws: --dry-run", 0, { AWS_ENDPOINT_URL }).finally(() =>
        server.close(),
      );

      const lines = [
        "create   rds!db",
        "skip     replica: it is a replica of eu-west-1",
        "note     rds!db: AWS rotates it; here its rotation is off",
        "note     rds!db: the AWS service rds manages it and may change it",
        "note     rds!db: its aws: tags are left out",
        `note     rds!db: its ARN changes from ${arn("rds!db")} to ${arn("rds!db").replace("111122223333", "000000000000")}`,
        "Plan: 1 to create, 1 skipped.",
      ];
      assert.equal(plan.trim(), lines.join("\n"));
    });

    it("finish a history that was cut off between two batches", async () => {
      const versions = Array.from({ length: 45 }, (_, at) => ({
        id: String(at).padStart(32, "0"),
        value: "x".repeat(65_536),
        labels: at === 44 ? ["AWSCURRENT"] : [],
        createdAt: 1_000 * (at + 1),
      }));
      const secret = { name: "long", versions };
      const destination = new RegionDestination(region.client, undefined);
      const cut = destination.write([{ secret, found: { state: "absent" } }], () => {
        throw new Error("cut off");
      });
      await assert.rejects(cut, /cut off/);

      const found = await destination.compare(secret);
      const present = { state: "present", version: versions[44]?.id };
      assert.deepEqual(found, { ...present, differences: ["versions"], isPartial: true });
      await destination.write([{ secret, found }], () => undefined);
      assert.deepEqual(await destination.compare(secret), {
        ...present,
        differences: [],
        isPartial: false,
      });
    });

    it("name in the plan a secret that the server would reject", async () => {
      const secrets = ["good", "bad"].map((name) => ({
        name,
        versions: [],
        policy: name === "bad" ? "{" : undefined,
      }));
      const writes = secrets.map((secret) => ({ secret, found: { state: "absent" } as const }));

      const entries = await new RegionDestination(region.client, undefined).check(writes);

      assert.deepEqual(
        entries.map(({ action, name }) => [action, name]),
        [["invalid", "bad"]],
      );
    });

    it("export values, descriptions and tags", async () => {
      const tags = [{ key: "team", value: "pay" }];
      await region.client.createSecret({
        name: "out/a",
        description: "d",
        tags,
        secretString: "hunter1",
      });

      await holdfast("export aws: --prefix out/ --yes");
      await region.client.putSecretValue({ secretId: "out/a", secretString: "hunter2" });
      await holdfast("export aws: --prefix out/ --yes --existing overwrite");

      const found = await aws.client.describeSecret({ secretId: "out/a" });
      assert.deepEqual([found.description, found.tags], ["d", tags]);
      assert.equal(await valueOf("out/a", "AWSPREVIOUS", aws), "hunter1");
      assert.equal(await valueOf("out/a", "AWSCURRENT", aws), "hunter2");
    });
  });

  describe("with Vault", () => {
    let vault: TestVault;
    const opened: AsyncDisposable[] = [];
    const put = (path: string, fields: string) =>
      vault.call("POST", `secret/data/${path}`, `{"data":${fields}}`);

    before(async function () {
      vault = await startVault(requireProgram(this, vaultProgram));
      opened.push(vault);
      environment = { ...environment, ...vault.environment };
      await vault.call("POST", "sys/mounts/kv/one", { type: "kv", options: { version: "1" } });
    });

    after(async () => {
      for (const each of opened) await each[Symbol.asyncDispose]();
    });

    it("import history and metadata, and no deleted secret", async () => {
      for (const n of [1, 2, 3]) await put("apps/db", `{"password":"hunter${n}"}`);
      await vault.call("POST", "secret/destroy/apps/db", { versions: [1] });
      await vault.call("POST", "secret/metadata/apps/db", { custom_metadata: { team: "pay" } });
      await put("apps/db/replica", '{"port":5432}');
      for (const n of [1, 2]) await put("apps/retired", `{"password":"hunter${n}"}`);
      await vault.call("DELETE", "secret/data/apps/retired");

      await followManual("## Vault and OpenBao", 2);

      assert.equal(await valueOf("apps/db"), '{"password":"hunter3"}');
      assert.equal(await valueOf("apps/db", "AWSPREVIOUS"), '{"password":"hunter2"}');
      assert.equal(await valueOf("apps/db/replica"), '{"port":5432}');
      const { tags } = await region.client.describeSecret({ secretId: "apps/db" });
      assert.deepEqual(tags, [{ key: "team", value: "pay" }]);
      await assert.rejects(valueOf("apps/retired"), { code: "secret_not_found" });
    });

    it("report every 403", async () => {
      for (const path of ["open", "shut", "folder/x"]) await put(`some/${path}`, '{"a":"hunter"}');
      const policy = `path "secret/metadata/some/" { capabilities = ["list"] }
        path "secret/data/some/open" { capabilities = ["read"] }`;
      await vault.call("POST", "sys/policies/acl/some", { policy });
      await vault.call("POST", "auth/token/create", { id: "some", policies: ["some"] });

      const plan = await holdfast("import vault:secret/some/ --dry-run", 1, {
        VAULT_TOKEN: "some",
      });

      assert.match(
        plan,
        /^create +open\ninvalid +secret\/some\/folder\/: .*403.*\ninvalid +shut: .*403/,
      );
    });

    it("export to both versions of the engine, and read back unchanged", async () => {
      const values = {
        text: "hunter2",
        bytes: Buffer.of(0, 255),
        "a+b/json": '{"n":12345678901234567890}',
      };
      for (const [name, value] of Object.entries(values)) {
        const content =
          typeof value === "string"
            ? { secretString: value }
            : { secretBinary: Buffer.from(value) };
        await region.client.createSecret({
          name: `leave/${name}`,
          tags: [{ key: "a", value: "b" }],
          ...content,
        });
      }

      for (const mount of ["secret", "kv/one"]) {
        await holdfast(`export vault:${mount}/left --prefix leave/ --yes`);
        await holdfast(`import vault:${mount}/left --prefix ${mount}/ --yes --current-only`);

        for (const [name, value] of Object.entries(values)) {
          assert.deepEqual(await valueOf(`${mount}/${name}`), value);
        }
      }
      assert.match(
        await vault.call("GET", "kv/one/left/a+b/json"),
        /"data":\{"n":12345678901234567890\}/,
      );
    });

    it("wait when Vault's rate limit is reached", async () => {
      for (let at = 0; at < 6; at += 1) await put(`slow/${at}`, '{"a":"hunter"}');
      await vault.call("POST", "sys/quotas/rate-limit/slow", { path: "secret/", rate: 4 });

      assert.match(
        await holdfast("import vault:secret/slow --prefix slow/ --yes"),
        /Wrote 6 secrets; 6 read/,
      );
    });
  });
});
