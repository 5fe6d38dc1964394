// `holdfast import` and `export`: with files, and with a second node as AWS.
import assert from "node:assert/strict";
import { once } from "node:events";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { describe, it } from "mocha";
import { ampleLimits } from "../../../cluster/local/ample-limits.ts";
import { RegionDestination } from "../../../src/cli/transfer/region.ts";
import { policyText } from "../../core/access/example-policy.ts";
import { runHoldfast } from "../run-holdfast.ts";
import { killOnceWritten } from "./killed-import.ts";
import { startRegion, type TestRegion } from "./stores.ts";
import { twoEnds } from "./two-ends.ts";
import { Command } from "commander";

describe("import and export", () => {
  const { ends, holdfast, file, valueOf, followManual } = twoEnds();

  describe("with files", () => {
    it("work as the manual shows", async () => {
      await followManual("## Files", 6);
      await followManual("## Export", 3);

      assert.equal(statSync(join(ends.region.folder, "api.env")).mode & 0o777, 0o600);
      assert.deepEqual(
        readdirSync(ends.region.folder).filter((name) => name.endsWith(".new")),
        [],
      );
    });

    it("write nothing while an entry is invalid or in conflict", async () => {
      await ends.region.client.createSecret({ name: "a/old", secretString: "hunter1" });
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

    it("name both ends and the keys that would be dropped, or merge", async () => {
      await ends.region.client.createSecret({
        name: "m",
        secretString: '{"A":"hunter1","N":1.10,"B":"hunter"}',
      });
      await ends.region.client.createSecret({ name: "text", secretString: "hunter" });
      file("m.json", { B: "hunter2", C: "hunter3" });
      const line = "import FOLDER/m.json --into m --existing";

      const plan = await holdfast(`${line} overwrite --dry-run`);
      await holdfast(`${line} merge --yes`);

      assert.match(
        plan,
        /^From: +file \/.*m.json\nTo: +Holdfast 127.0.0.1:\d+, us-east-1, account 0{12}, as \S+\n/,
      );
      assert.match(plan, /adds the key C; changes the key B; drops the keys A, N$/m);
      assert.equal(await valueOf("m"), '{"A":"hunter1","N":1.10,"B":"hunter2","C":"hunter3"}');
      assert.match(await holdfast(`${line} merge --yes`), /1 unchanged/);
      assert.match(
        await holdfast("import FOLDER/m.json --into text --existing merge --yes", 1),
        /only JSON objects/,
      );
    });

    it("fail in a dry run as in the run", async () => {
      await using small = await startRegion({ ...ampleLimits, quotas: { secretsPerRegion: 600 } });
      const names = Array.from({ length: 601 }, (_, at) => `q${at}`);
      file("q.json", Object.fromEntries(names.map((name) => [name, "hunter"])));
      file(
        "q.yaml",
        names.map((name) => ({ name, value: "hunter" })),
      );
      await ends.region.client.createSecret({ name: "dry", secretString: '{"A":"hunter"}' });

      for (const flag of ["--dry-run", "--yes"]) {
        assert.match(await holdfast(`import FOLDER/q.json ${flag}`, 1, small.environment), /600/);
        assert.match(await holdfast(`apply FOLDER/q.yaml ${flag}`, 1, small.environment), /600/);
        assert.match(await holdfast(`export FOLDER/q.json --from dry ${flag}`, 2), /exists/);
        assert.match(await holdfast(`export FOLDER/no/q.json --from dry ${flag}`, 1), /ENOENT/);
      }
      assert.deepEqual((await small.client.listSecrets({})).secretList, []);
    });

    it("export for a caller who may only read, and name what the file loses", async () => {
      const { client } = ends.region;
      await client.createSecret({ name: "only", secretString: '{"a b":"hunter"}' });
      await client.createPrincipal({ principal: "user/reader" });
      const policyDocument = policyText({
        Effect: "Allow",
        Action: "secretsmanager:GetSecretValue",
        Resource: "*",
      });
      await client.putPolicy({ policyName: "read", policyDocument, holder: "user/reader" });
      const { token: HOLDFAST_TOKEN } = await client.createToken({ principal: "user/reader" });
      file("only.json", { "a b": "hunter", lost: "hunter" });

      const plan = await holdfast(
        "export FOLDER/only.json --from only --existing overwrite --mode 0600 --dry-run",
        0,
        { HOLDFAST_TOKEN },
      );

      assert.match(plan, /only.json: drops lost$/m);
      assert.match(
        await holdfast("export FOLDER/only.yaml --from only --format kubernetes"),
        /does not allow one of its keys/,
      );
    });

    it("name the keys that a shell would misread", async () => {
      await ends.region.client.createSecret({
        name: "sh",
        secretString: '{"A":"hunter","B":"hunter two"}',
      });

      assert.match(
        await holdfast("export FOLDER/sh.env --from sh"),
        /^note +B: a shell .*--dialect shell$/m,
      );
      assert.doesNotMatch(
        await holdfast("export FOLDER/sh2.env --from sh --dialect shell"),
        /note/,
      );
    });

    it("ask on a terminal, and write only after a yes", async () => {
      file("t.json", { asked: "hunter2" });
      const answer = (stdin: string) =>
        runHoldfast(["import", join(ends.region.folder, "t.json")], {
          environment: ends.environment,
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
      const args = ["import", join(ends.region.folder, "many.json"), "--prefix", "many/", "--yes"];

      assert.ok(await killOnceWritten(ends.region, "many/k0", args, {}));
      assert.match(
        await holdfast(args.join(" ")),
        /^Plan: (500 unchanged, 200 to create|700 unchanged)\.$/m,
      );

      await holdfast("export FOLDER/back.json --prefix many/");
      assert.deepEqual(
        JSON.parse(readFileSync(join(ends.region.folder, "back.json"), "utf8")),
        values,
      );
      assert.match(await holdfast("export FOLDER/back.json --prefix a/", 2), /exists/);
    });
  });

  describe("with AWS", () => {
    it("keep versions, labels, tags, policies, dates and ARNs, and slow down when throttled", async () => {
      const { client } = ends.aws;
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
        assert.deepEqual(await all(ends.region, id), await all(ends.aws, id));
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
      assert.deepEqual(plan.trim().split("\n").slice(2), lines);
      assert.match(plan, /^From: +AWS http:\/\/127.0.0.1:\d+, us-east-1, account 111122223333\n/);
    });

    it("refuse an AWS that is this cluster", async () => {
      await ends.region.client.createSecret({ name: "self", secretString: "hunter" });

      for (const line of ["export aws: --prefix self* --yes", "import aws:self --dry-run"]) {
        assert.match(await holdfast(line, 1, ends.region.asAws), /this same Holdfast cluster/);
      }
    });

    it("name each policy that can lock readers out, and leave out one that must", async () => {
      const deny = {
        Effect: "Deny",
        Principal: "*",
        Action: "secretsmanager:Get*Value",
        Resource: "*",
      };
      const policies = {
        vpc: { ...deny, Condition: { StringNotEquals: { "aws:sourceVpce": "vpce-1" } } },
        others: {
          ...deny,
          Condition: { ArnNotLike: { "aws:PrincipalArn": "arn:aws:iam::*:role/app" } },
        },
      };
      const answers = (name: string): object => ({
        ARN: `arn:aws:secretsmanager:us-east-1:000000000000:secret:${name}-AbCdEf`,
        Name: name,
        SecretString: "hunter",
        VersionIdsToStages: { ["1".repeat(32)]: ["AWSCURRENT"] },
        ResourcePolicy: policyText(name === "vpc" ? policies.vpc : policies.others),
      });
      // A node would deny the import its reads.
      const server = createServer((request, response) => {
        void text(request).then((body) => {
          const [, name] = /secret:(\w+)/.exec(body) ?? [];
          response.end(
            JSON.stringify(
              name === undefined
                ? { SecretList: Object.keys(policies).map(answers) }
                : answers(name),
            ),
          );
        });
      }).listen(0, "127.0.0.1");
      await once(server, "listening");
      const AWS_ENDPOINT_URL = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;

      const plan = await holdfast("import aws: --current-only --yes", 0, {
        AWS_ENDPOINT_URL,
      }).finally(() => server.close());

      assert.match(plan, /^note +vpc: its policy is left out: no request here has aws:sourceVpce/m);
      assert.match(plan, /^note +others: its policy can lock readers out/m);
      assert.equal(await valueOf("vpc"), "hunter");
      assert.ok(
        (await ends.region.client.getResourcePolicy({ secretId: "others" })).resourcePolicy,
      );
    });

    it("finish a history that was cut off between two batches", async () => {
      const versions = Array.from({ length: 45 }, (_, at) => ({
        id: String(at).padStart(32, "0"),
        value: "x".repeat(65_536),
        labels: at === 44 ? ["AWSCURRENT"] : [],
        createdAt: 1_000 * (at + 1),
      }));
      const secret = { name: "long", versions };
      const destination = new RegionDestination(ends.region.client, undefined, new Command());
      const cut = destination.write([{ secret, found: { state: "absent" } }], () => {
        throw new Error("cut off");
      });
      await assert.rejects(cut, /cut off/);

      const found = await destination.compare(secret);
      const { id: version, value, createdAt: writtenAt } = versions[44] ?? {};
      const unmarked = { mark: undefined, isRotated: undefined };
      const present = { state: "present", version, value, writtenAt, ...unmarked };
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

      const entries = await new RegionDestination(
        ends.region.client,
        undefined,
        new Command(),
      ).check(writes);

      assert.deepEqual(
        entries.map(({ action, name }) => [action, name]),
        [["invalid", "bad"]],
      );
    });

    it("export values, descriptions and tags", async () => {
      const tags = [{ key: "team", value: "pay" }];
      await ends.region.client.createSecret({
        name: "out/a",
        description: "d",
        tags,
        secretString: "hunter1",
      });

      await holdfast("export aws: --prefix out/ --yes");
      await ends.region.client.putSecretValue({ secretId: "out/a", secretString: "hunter2" });
      await holdfast("export aws: --prefix out/ --yes --existing overwrite");

      const found = await ends.aws.client.describeSecret({ secretId: "out/a" });
      assert.deepEqual([found.description, found.tags], ["d", tags]);
      assert.equal(await valueOf("out/a", "AWSPREVIOUS", ends.aws), "hunter1");
      assert.equal(await valueOf("out/a", "AWSCURRENT", ends.aws), "hunter2");
    });
  });
});
