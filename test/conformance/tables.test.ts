import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { operations, secretOperationNames } from "../../src/contract/operations.ts";
import { allCases } from "./all-cases.ts";
import { toldElsewhere } from "./told-elsewhere.ts";

/** The ID of every table, and of every row that is a case. */
const numbered = (prefix: string, count: number): readonly string[] =>
  Array.from({ length: count }, (_, at) => `${prefix} #${at + 1}`);
const tables = [
  ...["1.2", "2.1", "2.2", "2.3", "3.1", "3.2", "3.3", "4", "6", "7", "8"],
  ...Array.from({ length: 17 }, (_, at) => `5.${at + 1}`),
];
/** Of the other tables, those whose rows are situations, by their first cells. */
const situations: Readonly<Record<string, readonly string[]>> = {
  "2.3": ["friendly name", "full ARN", "partial ARN", "tail of the name", "not found"],
  "3.1": ["max", "kinds", "empty string", "neither", "both", "binary"],
  "3.3": ["length", "per request", "quota", "uniqueness", "reserved", "invariant", "without value"],
  "4": ["RotateSecret", "PutSecretValue during rotation", "RemoveRegions"],
  "5.4": [
    ...["Unknown secret", "Empty secret", "Unknown VersionId", "Unknown label"],
    ...["Id and label of different versions", "Pending version reserved by rotation"],
    ...["Marked for deletion", "Other account, default key", "No kms:Decrypt"],
  ],
  "5.6": [
    ...["KmsKeyId", "RotationEnabled", "failed first RotateSecret", "VersionIdsToStages", "Tags"],
    ...["DeletedDate", "PrimaryRegion", "LastAccessedDate", "NextRotationDate"],
  ],
  "5.9": [
    ...[
      "window",
      "both members",
      "unknown, no force",
      "unknown, force",
      "already marked, no force",
    ],
    ...["already marked, force", "force just done", "has replicas", "replica", "managed secret"],
  ],
  "5.11": [
    ...[
      "label free",
      "label on another version",
      "RemoveFrom is not the holder",
      "RemoveFrom only",
    ],
    ...["AWSCURRENT removed without MoveTo", "unknown version id", ">20 labels"],
    "neither Move nor Remove",
  ],
  "5.12": [
    ...[
      "days and expression together",
      "malformed expression",
      "rate hours",
      "rate days",
      "Duration",
    ],
    ...["Duration > hourly rate", "cron start hour + duration", "not a Lambda ARN"],
    ...["no Lambda configured or supplied", "Lambda missing or not invocable"],
    "pending rotation unfinished",
  ],
  "5.14": [
    ...["length < number of required classes", "a required class emptied by ExcludeCharacters"],
    ...["same with RequireEachIncludedType=false", "nothing left", "length >4096 or <1", "space"],
  ],
  "6": [
    ...["Scheme", "Key types", "Default", "Encryption context", "Access validation"],
    ...[
      "Who is charged/authorised",
      "Calls triggering GenerateDataKey",
      "Calls triggering Decrypt",
    ],
    ...["RotateSecret", "Cost shape", "Replica", "Cross-account with default key"],
    ...["Missing KMS right", "Key disabled / pending deletion", "Not encrypted"],
  ],
  "7": [
    ...["requests a second", "Secrets", "Versions per secret"],
    ...["Labels across versions of a secret", "Resource policy", "Value"],
  ],
};
const texts = ["NF", "NFS", "NFV", "MIS", "DEL", "SCH", "TOK", "KMSX", "REP", "LAM", "NOL"];
const moreTexts = ["PREV", "KMSA", "MGD"];
const rows = [
  ...numbered("3.3.1", 17),
  ...numbered("16", 60),
  ...[...texts, ...moreTexts].map((key) => `5 T-${key}`),
  // What each call does on a secret marked for deletion.
  ...secretOperationNames
    .filter((name) => name !== "GetRandomPassword")
    .map((name) => `5.10 ${name}`),
  ...Object.entries(situations).flatMap(([table, cells]) =>
    cells.map((cell) => `${table} ${cell}`),
  ),
];

describe("the tables of conformance", () => {
  it("have at least five hundred cases", () => {
    assert.ok(allCases.length >= 500, `there are ${allCases.length}`);
  });

  it("have each case once", () => {
    const titles = allCases.map(({ row, says, call }) => JSON.stringify([row, says, call]));
    const repeated = titles.filter((title, at) => titles.indexOf(title) !== at);
    assert.deepEqual(repeated, []);
  });

  for (const table of tables) {
    it(`have rows of ${table}`, () => {
      assert.ok(allCases.some(({ row }) => row === table || row.startsWith(`${table} `)));
    });
  }

  it("have every row, or a word on where it is shown instead", () => {
    const told = new Set([...allCases.map(({ row }) => row), ...Object.keys(toldElsewhere)]);
    assert.deepEqual(
      rows.filter((row) => !told.has(row)),
      [],
    );
  });

  it("do not excuse a row that they have", () => {
    const both = Object.keys(toldElsewhere).filter((row) =>
      allCases.some((one) => one.row === row),
    );
    assert.deepEqual(both, []);
  });

  it("call every operation, to be answered and to be refused", () => {
    for (const operation of secretOperationNames) {
      const of = allCases.filter(({ call }) => call[0] === operation);
      assert.ok(
        of.some(({ expected }) => !("refused" in expected)) || neverAnswered.has(operation),
        `${operation} is answered`,
      );
      assert.ok(
        of.some(({ expected }) => "refused" in expected),
        `${operation} is refused`,
      );
    }
  });

  it("use names of operations and members that there are", () => {
    for (const { call, row, says } of allCases) {
      assert.ok(call[0] in operations, `${row}: ${says}`);
    }
  });
});

/** What a region by itself refuses: `test/features/replication/aws-replication.test.ts` has two. */
const neverAnswered: ReadonlySet<string> = new Set([
  "ReplicateSecretToRegions",
  "StopReplicationToReplica",
]);
