// What the command line asks for, shows and refuses: lists, batches, policies, rotation, copies.
import assert from "node:assert/strict";
import { after, before, describe, it } from "mocha";
import { refuseCall } from "../../src/contract/errors/errors.ts";
import { arn, CommandBench, policy, type Asked } from "./command-bench.ts";
import { checksOf } from "./requested-checks.ts";

describe("holdfast, the commands for secrets", () => {
  let bench: CommandBench;

  before(async () => {
    bench = await CommandBench.open(answer);
  });

  after(async () => {
    await bench[Symbol.asyncDispose]();
  });

  const asked: [line: string, operation: string, request: object, stdin?: string][] = [
    [
      "secret list --sort-by name --order desc --page-size 9 --one-page --next-token t",
      "ListSecrets",
      { sortBy: "name", sortOrder: "desc", maxResults: 9, nextToken: "t" },
    ],
    ["secret batch-get a prod/b", "BatchGetSecretValue", { secretIdList: ["a", "prod/b"] }],
    [
      "secret batch-get --filter tag-key=!a,b --page-size 5",
      "BatchGetSecretValue",
      { filters: [{ key: "tag-key", values: ["!a", "b"] }], maxResults: 5 },
    ],
    ["secret policy show db", "GetResourcePolicy", { secretId: "db" }],
    [
      "secret policy put db --file FOLDER/policy --block-public-policy",
      "PutResourcePolicy",
      { secretId: "db", resourcePolicy: policy, blockPublicPolicy: true },
    ],
    [
      "secret policy put db --file -",
      "PutResourcePolicy",
      { secretId: "db", resourcePolicy: policy },
      policy,
    ],
    ["secret policy delete db", "DeleteResourcePolicy", { secretId: "db" }],
    ["secret rotate db", "RotateSecret", { secretId: "db" }],
    [
      "secret rotate db --function f --every 30 --duration 3h --later --role r --metadata a=b",
      "RotateSecret",
      {
        secretId: "db",
        rotationLambdaArn: "f",
        rotationRules: { automaticallyAfterDays: 30, duration: "3h" },
        rotateImmediately: false,
        externalSecretRotationRoleArn: "r",
        externalSecretRotationMetadata: [{ key: "a", value: "b" }],
      },
    ],
    [
      "secret rotate db --schedule rate(4)",
      "RotateSecret",
      { secretId: "db", rotationRules: { scheduleExpression: "rate(4)" } },
    ],
    ["rotation cancel db", "CancelRotateSecret", { secretId: "db" }],
    [
      "secret replicate db eu-west-1 us-east-2=alias/a=b --overwrite",
      "ReplicateSecretToRegions",
      {
        secretId: "db",
        addReplicaRegions: [
          { region: "eu-west-1" },
          { region: "us-east-2", kmsKeyId: "alias/a=b" },
        ],
        forceOverwriteReplicaSecret: true,
      },
    ],
    [
      "secret remove-regions db eu-west-1 us-east-2",
      "RemoveRegionsFromReplication",
      { secretId: "db", removeReplicaRegions: ["eu-west-1", "us-east-2"] },
    ],
    ["secret stop-replication db", "StopReplicationToReplica", { secretId: "db" }],
    [
      "secret create db --type t --replica eu-west-1 --replica us-east-2=k --overwrite-replica " +
        "--value-stdin",
      "CreateSecret",
      {
        name: "db",
        type: "t",
        addReplicaRegions: [{ region: "eu-west-1" }, { region: "us-east-2", kmsKeyId: "k" }],
        forceOverwriteReplicaSecret: true,
        secretString: "x",
      },
      "x",
    ],
    ["secret update db --type t", "UpdateSecret", { secretId: "db", type: "t" }],
  ];

  it("says so when a secret is made without a value, also when one was piped in", async () => {
    const silent = await bench.holdfast("secret create db --value-stdin", {
      stdin: "s3cr3t",
    });
    const warned = await bench.holdfast("secret create db", { stdin: "s3cr3t" });

    assert.equal(silent.stderr, "");
    assert.match(warned.stderr, /has no value yet: add one with "holdfast secret put"/);
    const [[operation, request] = []] = bench.requests;
    assert.equal(operation, "CreateSecret");
    assert.equal(request !== undefined && "secretString" in request, false);
  });

  for (const [line, operation, request, stdin] of asked) {
    it(`asks for ${operation} on "${line}"`, async () => {
      const { exitCode, stderr } = await bench.holdfast(line, { stdin });

      // A removal first checks the names of its regions, and a rotation looks for copies.
      const checks = line.includes("remove-regions")
        ? ["DescribeSecret", "ListRegions"]
        : ["CheckPermissions"];
      const requests = bench.requests.filter(([name]) => !checks.includes(name));
      const [[seen, members] = assert.fail("nothing was asked")] = requests;
      const given = Object.entries(members).filter(([name]) => name !== "clientRequestToken");
      assert.deepEqual([exitCode, requests.length], [0, 1]);
      // The bench's secret has no replicas.
      assert.match(stderr, line.includes("remove-regions") ? /no explicit replica in eu/ : /^$/);
      assert.equal(seen, operation);
      assert.deepEqual(Object.fromEntries(given), { ...request, ...checksOf(operation) });
    });
  }

  const mistakes: [line: string, exitCode: number, sentence: RegExp, stdin?: string][] = [
    ["secret list --filter nmae=x", 2, /Expected one of description, name, .*, all before the "="/],
    ["secret list --sort-by nmae", 2, /Allowed choices are created-date, .*, name/],
    ["secret list --order up", 2, /Allowed choices are asc, desc/],
    ["secret list --page-size 101", 2, /^Invalid page size 101: expected 1 to 100\. See "holdfast/],
    ["secret list --limit 0", 2, /^Invalid --limit: expected 1 or more\. /],
    ["secret list --one-page --limit 3", 2, /--one-page with --limit: use --page-size\. /],
    [
      "secret batch-get",
      2,
      /^Nothing to read: expected names, ARNs or --filter\. See "holdfast secret/,
    ],
    ["secret batch-get db --filter name=x", 2, /^Cannot combine names with --filter: use /],
    ["secret batch-get db --page-size 3", 2, /^--page-size applies only with --filter\. /],
    [
      "secret batch-get --filter name=x --page-size 21",
      2,
      /^Invalid page size 21: expected 1 to 20\. /,
    ],
    [
      "secret policy gte db",
      2,
      /^Unknown command 'gte'\. "holdfast secret policy" has show, put, delete\. See "holdfast secret policy --help"\.\n$/,
    ],
    ["secret policy put db", 2, /^Expected one policy: use --file FILE/],
    [
      "secret policy put db --file /no/such",
      2,
      /^Cannot read the policy from "\/no\/such": ENOENT\. /,
    ],
    ["secret policy put db --file FOLDER/bytes", 2, /^Cannot use the policy: it is not UTF-8/],
    [
      "secret policy put db --file -",
      2,
      /^Cannot use the policy: it is longer than 81920 bytes\. /,
      "x".repeat(81_921),
    ],
    ["secret rotate db --every many", 2, /Expected a whole number/],
    ["secret rotate db --every 3 --schedule rate(3)", 2, /with --schedule: use one of them\. /],
    [
      "secret rotate db --duration 3",
      2,
      /^Cannot use the duration "3": expected hours, such as 3h\. /,
    ],
    ["secret rotate db --metadata x", 2, /Expected a tag as key=value/],
    ["secret replicate db", 2, /^Missing required argument 'region'\. /],
    ["secret replicate db EU", 2, /Expected a region such as eu-west-1, or region=key/],
    ["secret replicate db eu-west-1=", 2, /Expected a region such as eu-west-1, or region=key/],
    ["secret remove-regions db eu-west-1=k", 2, /Expected a region such as eu-west-1\. /],
    [
      "rotation cancel unsure",
      1,
      /^The outcome is not known .*\. Run "holdfast secret show SECRET" to see the outcome\. \(/,
    ],
    [
      "cluster promote n4",
      1,
      /^The outcome is not known .*\. Run "holdfast cluster members" to see the outcome/,
    ],
  ];
  for (const [line, exitCode, sentence, stdin] of mistakes) {
    it(`ends with ${exitCode} and one sentence on "${line}"`, async () => {
      const result = await bench.holdfast(line, { stdin });

      assert.match(result.stderr, sentence);
      assert.equal(result.stderr.split("\n").length, 2);
      assert.deepEqual([result.exitCode, result.stdout], [exitCode, ""]);
    });
  }

  it("reads any number of values in batches, tells what could not be read, and ends with 1", async () => {
    const ids = ["gone", ...Array.from({ length: 40 }, (_, at) => `s${at}`)];

    const { exitCode, stdout, stderr } = await bench.holdfast([
      ...["--output", "json", "secret", "batch-get"],
      ...ids,
    ]);

    const asked = bench.requests.map(
      ([, request]) => (request as { secretIdList: string[] }).secretIdList,
    );
    const printed = JSON.parse(stdout) as Record<string, readonly Record<string, unknown>[]>;
    assert.deepEqual(asked.flat(), ids);
    assert.deepEqual(
      asked.map(({ length }) => length),
      [20, 20, 1],
    );
    assert.equal(printed["SecretValues"]?.length, 40);
    assert.deepEqual(printed["Errors"], [
      { SecretId: "gone", ErrorCode: "ResourceNotFoundException", Message: "It is gone." },
    ]);
    assert.deepEqual([exitCode, stderr], [1, ""]);
  });

  it("shows values and failures of a batch as tables", async () => {
    const { stdout } = await bench.holdfast(["secret", "batch-get", "gone", "s1"]);

    assert.match(stdout, /│ Errors +│ SecretId: gone; ErrorCode: ResourceNotFoundException; /);
    assert.match(stdout, /│ s1 +│ v1 +│ value of s1 +│/);
  });

  it("follows the pages of a batch", async () => {
    const { stdout } = await bench.holdfast("--output json secret batch-get --filter name=paged");

    const printed = JSON.parse(stdout) as Record<string, readonly unknown[]>;
    assert.equal(bench.requests.length, 3);
    assert.equal(printed["SecretValues"]?.length, 3);
  });

  it("follows the pages of a list as far as it is told, and shows one page with its token", async () => {
    const line = "--output json secret list --filter name=paged";

    const whole = await bench.holdfast(line);
    const pages = bench.requests.length;
    const some = await bench.holdfast(`${line} --limit 2`);
    const one = await bench.holdfast(`${line} --one-page`);

    assert.equal(pages, 3);
    assert.deepEqual(JSON.parse(whole.stdout), {
      SecretList: [{ Name: "p0" }, { Name: "p1" }, { Name: "p2" }],
    });
    assert.deepEqual(JSON.parse(some.stdout), { SecretList: [{ Name: "p0" }, { Name: "p1" }] });
    assert.deepEqual(JSON.parse(one.stdout), { SecretList: [{ Name: "p0" }], NextToken: "1" });
  });

  it("prints a policy to the byte, and nothing when there is none", async () => {
    const some = await bench.holdfast("secret policy show db --policy-only");
    const none = await bench.holdfast("secret policy show bare --policy-only");

    assert.deepEqual([some.stdout, none.stdout], [policy, ""]);
  });

  it("shows how far copies of a secret are", async () => {
    const { stdout } = await bench.holdfast("secret replicate db eu-west-1");

    assert.match(stdout, /│ eu-west-1 +│ InProgress +│/);
  });
});

/** Three pages of one each for whoever asks for "paged". */
function paged({ filters = [], nextToken = "0" }: Asked, list: string): object | undefined {
  if (filters[0]?.values[0] !== "paged") return undefined;
  const next = Number(nextToken) + 1;
  const item = { name: `p${nextToken}` };
  return { [list]: [item], ...(next < 3 ? { nextToken: String(next) } : {}) };
}

function batch({ secretIdList = [] }: Asked): object {
  const secretValues = secretIdList
    .filter((id) => id !== "gone")
    .map((name) => ({ name, versionId: "v1", secretString: `value of ${name}` }));
  const gone = {
    secretId: "gone",
    errorCode: "ResourceNotFoundException",
    message: "It is gone.",
  };
  return { secretValues, errors: secretIdList.includes("gone") ? [gone] : [] };
}

function answer(operation: string, request: Asked): Promise<object> {
  const { secretId } = request;
  if (secretId === "unsure" || operation === "PromoteMember") {
    return Promise.reject(refuseCall("outcome_unknown", { reason: "timed_out" }));
  }
  const answers: Record<string, object> = {
    ListRegions: { regions: [{ region: "eu-west-1" }, { region: "us-east-2" }] },
    ListSecrets: paged(request, "secretList") ?? {},
    BatchGetSecretValue: paged(request, "secretValues") ?? batch(request),
    GetResourcePolicy: { name: "db", ...(secretId === "bare" ? {} : { resourcePolicy: policy }) },
    ReplicateSecretToRegions: {
      arn,
      replicationStatus: [{ region: "eu-west-1", status: "InProgress" }],
    },
  };
  return Promise.resolve(answers[operation] ?? {});
}
