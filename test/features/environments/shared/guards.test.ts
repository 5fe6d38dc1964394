// What the planners that the command line and the console share reject or leave unknown.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import {
  planVariableChanges,
  type Wanted,
} from "../../../../src/features/environments/shared/changes.ts";
import { planDeletion } from "../../../../src/features/environments/shared/plan-definition.ts";
import {
  emptyDefinition,
  type DefinitionSubject,
} from "../../../../src/features/environments/shared/read-definitions.ts";
import { parseDefinition } from "../../../../src/contract/environment-definition.ts";
import { evaluate, Evaluator } from "../../../../src/features/environments/shared/evaluator.ts";
import type { LoadedFolder } from "../../../../src/features/environments/shared/load.ts";
import { withDefinition } from "../../../../src/features/environments/shared/outside.ts";
import { prepareRename } from "../../../../src/features/environments/shared/carried-settings.ts";
import { resultsOf } from "../../../../src/features/environments/shared/results.ts";
import { variablesOf } from "../../../../src/features/environments/shared/variables.ts";
import type { ApiClient } from "../../../../src/contract/api-client.ts";

function folder(values: Record<string, string>, state: object = {}, prefix = "dev/"): LoadedFolder {
  const secrets = Object.entries(values).map(([name, value]) => ({
    name: prefix + name,
    versionId: "v1",
    mark: undefined,
    value,
    ...state,
  }));
  return {
    prefix,
    secrets,
    isPartial: false,
    definition: emptyDefinition,
    definitionVersionId: "d1",
  };
}
const filled = (length: number) =>
  folder(Object.fromEntries(Array.from({ length }, (_, at) => [`V${at}`, "1"])));
const variablesIn = (home: LoadedFolder) => [...variablesOf([home]).values()];
const plan = (home: LoadedFolder, name: string, wanted: Wanted = { value: "1" }) =>
  planVariableChanges([home], new Map([[name, wanted]]), { marksSettings: false });

describe("a plan for an environment", () => {
  it("needs a valid folder, distinct sources, and an offline period of at most 30 days", () => {
    assert.equal(typeof parseDefinition("dev/", '{"uses":["a"],"offline":"30d"}'), "object");
    assert.equal(typeof parseDefinition("//dev/", "{}"), "string");
    for (const text of ['{"uses":["a","a"]}', '{"offline":"0s"}', '{"offline":"31d"}']) {
      assert.equal(typeof parseDefinition("dev/", text), "string", text);
    }
  });

  it("sets no variable under the definition's name, or in a full folder", () => {
    assert.match(String(plan(folder({}), ".environment").steps[0]?.notes), /is reserved/);
    assert.equal(plan(filled(999), "A").steps[0]?.action, "create");
    assert.equal(plan(filled(1_000), "A").steps[0]?.action, "cannot");
  });

  it("adds a used secret only to the version of the definition that it has read", () => {
    const typed = new Map([["A", ["keys/A"]]]);
    const { changes } = withDefinition(plan(folder({}), "A"), folder({}), undefined, typed);
    assert.equal(changes[0]?.expectedVersionId, "d1");
  });

  it("deletes the listed versions of a whole folder in one batch, but no leased secret", () => {
    const deleted = (home: LoadedFolder) => {
      const subject: Partial<DefinitionSubject> = { home: "dev/", folders: [home] };
      const deletion = planDeletion(subject as DefinitionSubject);
      return "code" in deletion
        ? deletion.code
        : deletion.changes.map((each) => each.expectedVersionId);
    };
    assert.deepEqual(deleted(filled(1)), ["d1", "v1"]);
    assert.deepEqual(deleted(folder({ A: "1" }, { isLeased: true })), ["d1"]);
    assert.equal(deleted({ ...filled(1), isPartial: true }), "access_denied");
    assert.equal(deleted(filled(500)), "command_failed");
  });

  it("renames variables only if their key, tags and policy can follow", async () => {
    const rename = (described: (id: string) => object, state?: object) => {
      const respond = async ({ secretId }: { secretId: string }) => described(secretId);
      const reader = { describeSecret: respond, getResourcePolicy: respond } as ApiClient;
      return prepareRename(reader, variablesIn(folder({ A: "1", B: "1" }, state)));
    };
    const team = { key: "team", value: "a" };
    const kept = await rename(() => ({ kmsKeyId: "own", tags: [team, { key: "holdfast:plain" }] }));
    const [change] = plan(folder({}), "C", { ...kept, value: "1" }).changes;
    assert.deepEqual([change?.kmsKeyId, change?.tags], ["own", [team]]);

    assert.ok("reason" in (await rename((kmsKeyId) => ({ kmsKeyId }))));
    assert.ok("reason" in (await rename((value) => ({ tags: [{ ...team, value }] }))));
    assert.ok("reason" in (await rename(() => ({ resourcePolicy: "{}" }))));
    assert.ok("reason" in (await rename(() => ({}), { isRotated: true })));
  });
});

describe("the result of a variable", () => {
  it("is unknown if a hidden, unread or rival secret could change it", () => {
    const shared = folder({ DB_A: "1" }, {}, "shared/");
    const resultWith = (home: LoadedFolder) => resultsOf([shared, home], []).get("DB_A")?.resolved;
    assert.equal(resultWith(folder({})), "1");
    assert.equal(resultWith({ ...folder({}), isPartial: true }), undefined);
    assert.equal(resultWith(folder({ DB_A: "{{holdfast:keys/A}}" })), undefined);
    assert.equal(resultWith(folder({ db: '{"a":1}', "db-a": "2" })), undefined);
  });

  it("is not resolved twice, and follows at most 200,000 references", () => {
    const stored = { name: "A", value: "{{holdfast:B}}", isResolved: true };
    const render = (count: number) =>
      evaluate(
        new Evaluator("keys").render(Array.from({ length: count }, () => ({ secretId: "A" }))),
        () => stored,
      );
    assert.equal(render(1), stored.value);
    assert.throws(() => render(200_001), /more than 200000 references/);
  });
});
