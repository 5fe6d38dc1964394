// Every operation that reads, and every search in the background, runs twice: once at rest, and
// once while keys are rotated and values are rewrapped. Both runs must give the same result.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { RefusedError } from "../../../../src/contract/errors/errors.ts";
import {
  operations,
  publicOperationNames,
  type DraftOf,
  type PublicOperationName,
} from "../../../../src/contract/operations.ts";
import { hourMs } from "../../../../src/core/secrets/rotation-window.ts";
import { exposureProblem } from "../../../../src/features/incidents/exposure-check.ts";
import { noteTheft, recordStolenValues } from "../../../features/incidents/recorded-theft.ts";
import { copy, heir, scheduled, secretId } from "../../../features/rotation/scheduled-login.ts";
import { loginWith, password } from "../../../features/rotation/stored-login.ts";
import { drafts } from "../access/asked-operations.ts";
import { token, type ServiceNode } from "../service-node.ts";
import { KeyChurn } from "./key-churn.ts";

type Requests = { readonly [Name in PublicOperationName]?: readonly DraftOf<Name>[] };

/** These must succeed or fail alike in both runs, but their responses may differ. */
const changing: Partial<Record<PublicOperationName, string>> = {
  ListKeys: "It counts the versions of each key.",
  GenerateRandom: "It is random.",
  CreateConsoleLink: "It is random.",
};

const reading = publicOperationNames.filter((name) =>
  ["read", "lead"].includes(operations[name].kind),
);

/** A scheduled login with a copy and an heir, after a theft. Some values have their own key. */
async function openRegion(seed: number) {
  const { node, leader, put } = await scheduled({ ...copy, ...heir, db: "k3Jq9ZpL0vXw72Hd" });
  const keyId = (await node.call("CreateKey", {})).keyMetadata?.keyId;
  assert.ok(keyId);
  for (const name of [secretId, "app/DB_HOST", "db"]) {
    const request = { secretId: name, kmsKeyId: keyId, clientRequestToken: token(3) };
    await node.call("UpdateSecret", request);
  }
  await put("db", "Ub58mRt1YcNe46Gs");
  await noteTheft(node);
  await put(secretId, loginWith({ sameServer: [], dbname: "shop" }));
  await put("late/COPY", "k3Jq9ZpL0vXw72Hd");
  const churn = new KeyChurn(node, keyId, seed);
  return { node, leader, churn };
}

/** Requests that reach stored values. Any other operation gets its smallest valid request. */
async function describeSearches(node: ServiceNode): Promise<Requests> {
  const versions = [secretId, "job/URL", "db"].map((name) => ({ name, versionId: token(1) }));
  const compared = await node.call("CompareVersions", { versions });
  const parts = compared.versions?.flatMap((each) => each.parts ?? []) ?? [];
  const { proposal } = await node.call("CreateProposal", {
    folder: "app/",
    reason: "New",
    clientRequestToken: token(90),
    changes: [{ name: "app/DB_HOST", action: "put", versions: [{ secretString: password }] }],
  });
  return {
    GetSecretValue: [{ secretId }, { secretId: "pr/" }],
    BatchGetSecretValue: [{ filters: [{ key: "name", values: ["app/", "job/"] }] }],
    GetEnvironment: [{ name: "pr/" }, { folders: ["app/", "job/"] }],
    ListEnvironments: [{ check: true }],
    GetProposal: [{ proposalId: proposal?.proposalId, withValues: true, withEffect: true }],
    CheckRotation: [{ secretId, copiesOnly: true }],
    ListExposures: [{ withRows: true }],
    CompareVersions: [{ versions, withEvidence: true }],
    FindCopies: [
      { digestKey: compared.digestKey, digests: parts.flatMap(({ digest }) => digest ?? []) },
    ],
  };
}

function codeOf(error: unknown): string {
  if (error instanceof RefusedError) return error.refusal.code;
  throw error;
}

export function describeSearchesDuringRewrap(seed: number): void {
  describe(`while keys are rotated and values are rewrapped, with seed ${seed}`, () => {
    it("every operation that reads responds as it does at rest", async () => {
      const { node, churn } = await openRegion(seed);
      await recordStolenValues(node);
      const searches = await describeSearches(node);

      for (const name of reading) {
        for (const request of searches[name] ?? [drafts[name]]) {
          const call = (): Promise<unknown> => {
            const response = node.call(name, request).then((each) => changing[name] ?? each);
            return name in searches ? response : response.catch(codeOf);
          };
          const atRest = await call();
          assert.deepEqual(await churn.during(call), atRest, name);
        }
      }
      assert.ok(churn.rotations > 20, `only ${churn.rotations} rotations`);
    });

    it("the leader's search for objections warns as it does at rest", async () => {
      const { leader, churn } = await openRegion(seed);
      const search = async (): Promise<string> => {
        await leader.surveyAfter(hourMs);
        return leader.report();
      };

      const report = await churn.during(search);

      assert.deepEqual(leader.fatal, []);
      assert.match(report, /next rotation of app\/LOGIN will wait: a variable takes its password/);
      assert.equal(report, await search());
    });

    it("the leader records the stolen values, and its health check finds them", async () => {
      const quiet = await openRegion(seed);
      await recordStolenValues(quiet.node);
      const { node, churn } = await openRegion(seed);

      await churn.during(() => recordStolenValues(node));
      const problem = await churn.during(() => exposureProblem(node.parts));

      assert.match(String(problem?.message), /former keys reveal/);
      assert.deepEqual(problem, await exposureProblem(quiet.node.parts));
    });
  });
}
