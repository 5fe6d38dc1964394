import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { beforeEach, describe, it } from "mocha";
import type { DraftOf, OperationName } from "../../../src/contract/operations.ts";
import { policyText } from "../../core/access/example-policy.ts";
import { underNewKeys } from "../../node/new-keys/under-new-keys.ts";
import { allow, deny, from, outcomeOf, ProtectedFleet, to } from "./protected-fleet.ts";
import { stateFrom } from "../../support/kept-state.ts";
import { RegionInProcess } from "./region-in-process.ts";

const read = "secretsmanager:GetSecretValue";
const named = (name: string): string => `arn:aws:secretsmanager:*:*:secret:${name}*`;
const written = (secretString: string) => ({ secretString, clientRequestToken: randomUUID() });

let pair: ProtectedFleet;

async function followUps(region: RegionInProcess): Promise<string> {
  const { findings = [] } = await region.call("CheckHealth", {});
  const open = findings.filter(({ check, status }) => check === "follow-ups" && status !== "ok");
  return open.map(({ message, remedy }) => `${message} ${remedy}`).join("\n");
}

async function protectedPair(): Promise<void> {
  pair = await ProtectedFleet.open();
  await pair.protect({ prefix: "app/" });
  await pair.europe.call("SetStandIn", { region: from, enabled: true });
  for (const name of ["app/a", "app/b"]) await pair.create(name);
  await pair.settle();
}

describe("a change of access that a failover has not received", () => {
  type Call = { [Name in OperationName]: readonly [Name, DraftOf<Name>] }[OperationName];
  const [holder, group] = ["user/dan", "group/ops"];
  const reads = (name: string) => policyText(allow(read, named(name)));
  const viaGroup: Call[] = [
    ["CreateGroup", { group }],
    ["PutPolicy", { policyName: "all", policyDocument: reads("app/") }],
    ["AttachPolicy", { holder: group, policyName: "all" }],
    ["AddToGroup", { principal: holder, group }],
  ];
  const inline = (policyDocument: string): Call => [
    "PutPolicy",
    { holder, policyName: "own", policyDocument },
  ];
  const shared = (policyName: string, policyDocument: string): Call => [
    "PutPolicy",
    { policyName, policyDocument },
  ];

  /** What dan may read once the region is back. */
  async function after(
    before: readonly Call[],
    lost: readonly Call[],
    meanwhile: readonly Call[] = [],
  ) {
    await protectedPair();
    const dan = await pair.user("dan", allow("secretsmanager:GetRandomPassword"));
    const run = async (region: RegionInProcess, calls: readonly Call[]) => {
      for (const [operation, request] of calls) {
        pair.fleet.clock.advance(5);
        await region.call(operation, request);
      }
    };
    await run(pair.america, before);
    await pair.settle();
    await run(pair.america, lost);
    await pair.europe.call("FailOver", { from });
    await run(pair.europe, meanwhile);
    await pair.settle();
    await pair.settle();
    const readable = ["app/a", "app/b"].map(async (secretId) =>
      (await outcomeOf(pair.europe.call("GetSecretValue", { secretId }, dan))) === "ok"
        ? secretId
        : [],
    );
    const { undoneChanges } = await pair.america.call("ListRegions", {});
    return { readable: (await Promise.all(readable)).flat(), undoneChanges };
  }

  const cases: Record<
    string,
    readonly [before: readonly Call[], lost: readonly Call[], readable: readonly string[]]
  > = {
    "a removal from a group": [viaGroup, [["RemoveFromGroup", { principal: holder, group }]], []],
    "a detached policy": [viaGroup, [["DetachPolicy", { holder: group, policyName: "all" }]], []],
    "a narrower policy": [viaGroup, [shared("all", reads("app/a"))], ["app/a"]],
    "a narrower inline policy": [[inline(reads("app/"))], [inline(reads("app/b"))], ["app/b"]],
    "a new inline Deny": [viaGroup, [inline(policyText(deny(read, named("app/a"))))], ["app/b"]],
    "a new policy that only denies": [
      viaGroup,
      [shared("stop", policyText(deny("*"))), ["AttachPolicy", { holder, policyName: "stop" }]],
      [],
    ],
    "joining a group that only denies": [
      [
        ...viaGroup,
        ["CreateGroup", { group: "group/frozen" }],
        [
          "PutPolicy",
          { holder: "group/frozen", policyName: "stop", policyDocument: policyText(deny("*")) },
        ],
      ],
      [["AddToGroup", { principal: holder, group: "group/frozen" }]],
      [],
    ],
    "a narrower grant": [
      [["PutGrant", { holder, level: "write", prefix: "app/" }]],
      [["PutGrant", { holder, level: "read", prefix: "app/" }]],
      ["app/a", "app/b"],
    ],
  };
  for (const [what, [before, lost, readable]] of Object.entries(cases)) {
    it(`survives if it is ${what}`, async () => {
      assert.deepEqual(await after(before, lost), { readable, undoneChanges: [] });
      assert.equal(await followUps(pair.america), "");
    });
  }

  it("survives if it is a stricter rule", async () => {
    const rule = (required: number): Call => [
      "PutApprovalRule",
      { prefix: "app/", level: "read", required },
    ];
    await after([rule(1)], [rule(2)]);

    const { rules = [] } = await pair.europe.call("ListApprovalRules", {});
    assert.deepEqual(
      rules.map(({ required }) => required),
      [2],
    );
  });

  it("gives nothing that the survivor did not allow, and names what it would have given", async () => {
    assert.deepEqual(await after([inline(reads("app/a"))], [inline(reads("app/b"))]), {
      readable: [],
      undoneChanges: ["holdfast access policy put own --of user/dan --file FILE"],
    });
  });

  it("takes nothing if the lost region had given it back", async () => {
    const member = { principal: holder, group };
    const { readable } = await after(viaGroup, [
      ["RemoveFromGroup", member],
      ["AddToGroup", member],
    ]);

    assert.deepEqual(readable, ["app/a", "app/b"]);
  });

  it("is reported if the survivor has changed the same policy", async () => {
    const { readable } = await after(
      viaGroup,
      [shared("all", reads("app/a"))],
      [shared("all", reads(""))],
    );

    assert.deepEqual(readable, ["app/a"]);
    assert.match(await followUps(pair.europe), /"policy all" was changed in two regions/);
  });

  it("is not named to a caller who may not list principals", async () => {
    await protectedPair();
    const onCall = await pair.user("on-call", allow("holdfast:ListRegions"));
    await pair.settle();
    await pair.america.call("CreatePrincipal", { principal: holder });
    await pair.europe.call("FailOver", { from });
    await pair.settle();
    await pair.settle();

    const { undoneChanges } = await pair.america.call("ListRegions", {}, onCall);
    assert.deepEqual(undoneChanges, ["(a change that you may not see)"]);
  });

  it("is a finding with its command until it is dismissed, unlike the survivor's own", async () => {
    const grant: Call = ["PutGrant", { holder, level: "read", prefix: "app/" }];
    const { undoneChanges } = await after([], [grant], [["CreateGroup", { group }]]);

    assert.deepEqual(undoneChanges, ["holdfast access grant user/dan read app/"]);
    assert.match(await followUps(pair.america), /has undone: 1\..*doctor --dismiss undone/);
    assert.deepEqual(await pair.america.call("DismissFollowUp", { id: "undone" }), {
      dismissed: 1,
    });
    assert.equal(await followUps(pair.america), "");
  });
});

describe("a forced deletion of a name that the survivor never received", () => {
  const deletion = { secretId: "app/late", forceDeleteWithoutRecovery: true };

  beforeEach(async () => {
    await protectedPair();
  });

  it("is carried out when the region returns", async () => {
    await pair.create("app/late");
    await pair.europe.call("FailOver", { from });
    await pair.europe.call("DeleteSecret", deletion);
    await pair.settle();

    for (const region of pair.fleet.regions) {
      assert.equal(await outcomeOf(region.value("app/late")), "secret_not_found");
    }
  });

  it("gets round no policy of that secret, and says that it was not", async () => {
    const dan = await pair.user("dan", allow("secretsmanager:DeleteSecret"));
    await pair.settle();
    const resourcePolicy = policyText({
      ...deny("secretsmanager:DeleteSecret"),
      Principal: { AWS: dan.arn },
    });
    await pair.create("app/late");
    await pair.america.call("PutResourcePolicy", { secretId: "app/late", resourcePolicy });
    await pair.europe.call("FailOver", { from });
    await pair.europe.call("DeleteSecret", deletion, dan);
    await pair.settle();

    assert.equal(await pair.america.value("app/late"), "app/late");
    assert.match(
      await followUps(pair.europe),
      /app\/late was deleted here while us-east-1 was away/,
    );
  });

  it("is rejected in a batch, which cannot keep it", async () => {
    await pair.europe.call("FailOver", { from });
    const changes = [{ name: "app/late", action: "delete", forceDeleteWithoutRecovery: true }];

    assert.notEqual(
      await outcomeOf(
        pair.europe.call("ChangeSecrets", { changes, clientRequestToken: randomUUID() }),
      ),
      "ok",
    );
  });
});

describe("a restored region", () => {
  beforeEach(async () => {
    await protectedPair();
  });

  it("tells clients to prefer another until it has caught up, also after the resume", async () => {
    const backup = pair.america.keep();
    await pair.america.call("DeleteSecret", {
      secretId: "app/a",
      forceDeleteWithoutRecovery: true,
    });
    await pair.settle();
    await pair.fleet.restore(pair.america, backup);

    assert.equal(pair.america.parts.access.known.isOnHold(), true);
    assert.match(await followUps(pair.america), /has not caught up with eu-west-1/);
    await pair.relink();
    await pair.compare();

    assert.equal(pair.america.parts.access.known.isOnHold(), false);
    assert.equal(await outcomeOf(pair.america.value("app/a")), "secret_not_found");
    assert.doesNotMatch(await followUps(pair.america), /caught up/);
  });

  it("ends the break-glass of its backup, and lets the glass be broken again", async () => {
    const dan = await pair.user("dan", allow("secretsmanager:GetRandomPassword"));
    await pair.america.call("PutApprovalRule", {
      prefix: "app/",
      level: "read",
      breakGlass: ["user/dan"],
    });
    const wanted = {
      level: "read",
      prefix: "app/",
      durationSeconds: 3_600,
      reason: "now",
      breakGlass: true,
    } as const;
    const reading = () =>
      outcomeOf(pair.america.call("GetSecretValue", { secretId: "app/a" }, dan));
    await pair.america.call("RequestAccess", wanted, dan);
    const backup = pair.america.keep();
    pair.fleet.clock.advance(1_000);

    await pair.fleet.restoreOnHold(pair.america, backup);
    assert.equal(await reading(), "access_denied");
    await pair.america.call("ResumeCluster", {});
    assert.equal(await reading(), "access_denied");
    await pair.america.call("RequestAccess", wanted, dan);
    assert.equal(await reading(), "ok");
  });

  it("with new keys, lists an old value under a new version or name", async () => {
    const old = "a-value-that-the-thief-has";
    await pair.create("local", { secretString: old });
    await underNewKeys(pair.fleet, pair.america);
    await pair.america.call("DeleteSecret", {
      secretId: "local",
      forceDeleteWithoutRecovery: true,
    });
    await pair.america.call("CreateSecret", { name: "copy", ...written(old) });
    await pair.america.call("CreateSecret", { name: "fresh", ...written(`${old}!`) });

    const { exposures = [] } = await pair.america.call("ListExposures", {});
    const names = exposures.filter(({ kind }) => kind === "secret").map(({ name }) => name);
    assert.deepEqual(names, ["app/a", "app/b", "copy"]);
  });
});

describe("an older copy of a disk that was put back", () => {
  it("does not bring back a principal whose deletion the other region has", async () => {
    await protectedPair();
    await pair.user("dan", allow(read));
    await pair.settle();
    const { view } = pair.america.group;
    const copy = pair.america.keep();
    await pair.america.call("DeletePrincipal", { principal: "user/dan" });
    await pair.settle();
    const state = stateFrom(copy, view.configuration(), copy.keptAt, []);
    await pair.fleet.lead(pair.america, state);
    await pair.settle();
    await pair.settle();

    for (const region of pair.fleet.regions) {
      const described = region.call("DescribePrincipal", { principal: "user/dan" });
      assert.equal(await outcomeOf(described), "entity_not_found");
    }
  });
});

describe("a takeover that its lender ends with a failover of its own", () => {
  for (const created of [[], ["app/new"]]) {
    it(`asks for a failback only for new secrets, of which it has ${created.length}`, async () => {
      await protectedPair();
      await pair.europe.call("FailOver", { from });
      await pair.settle();
      for (const name of created) await pair.europe.call("CreateSecret", { name, ...written("1") });

      await pair.america.call("FailOver", { from: to });
      await pair.settle();

      assert.equal((await followUps(pair.europe)).includes("its failback"), created.length > 0);
    });
  }
});
