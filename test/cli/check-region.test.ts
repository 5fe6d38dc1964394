import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { epochMs } from "../../src/base/ids.ts";
import { checkStatus, surveyFrom } from "../../src/contract/health/status-checks.ts";
import type { ClusterMember, StatusResponse } from "../../src/generated/public-contract.ts";

const now = Date.UTC(2026, 0, 1);
const inDays = (days: number) => epochMs(now + days * 86_400_000);
const backup = { destination: "/backups", intervalSeconds: 3_600, ageSeconds: 7_200 };

interface Changes {
  /** Of every member's status. */
  readonly status?: Partial<StatusResponse>;
  /** Of n3, as the others list it. */
  readonly third?: ClusterMember;
  readonly silent?: readonly string[];
  readonly ids?: readonly string[];
}

function problemsWith({ status, third, silent = [], ids = ["n1", "n2", "n3"] }: Changes): string {
  const members = ids.map((nodeId) => ({
    nodeId,
    standing: "voter",
    reachable: !silent.includes(nodeId),
    version: "0.2.0",
    clockSkewMs: 10_000,
    sealed: false,
    lowSpace: false,
    certificateExpiresAt: inDays(90),
    ...(nodeId === "n3" && third),
  }));
  const first = { nodeId: "n1", leader: "n1", members, backup, ...status };
  const surveyed = members.map((member) => ({
    member,
    status: silent.includes(member.nodeId) ? undefined : first,
    failure: "Cannot reach it",
  }));
  return checkStatus({ first, members: surveyed }, now)
    .filter((finding) => finding.status !== "ok")
    .map((finding) => `${finding.status} ${finding.check}: ${finding.message}`)
    .join("\n");
}

describe("the doctor's checks of a region", () => {
  const cases: readonly (readonly [string, Changes, RegExp])[] = [
    ["nothing in a healthy one", { status: { certificateExpiresAt: inDays(15) } }, /^$/],
    ["a single voter", { ids: ["n1"] }, /^warning quorum: 1 of 1 .* stops if one fails\.$/],
    ["a member that is down", { silent: ["n3"] }, /^warning quorum: 2 of 3.*\nerror members: n3/],
    ["a lost quorum", { silent: ["n2", "n3"] }, /^error quorum: There is no quorum: 1 of 3/],
    [
      "a member that only the others reach, and that is sealed",
      { silent: ["n3"], third: { reachable: true, sealed: true } },
      /^warning members: n3 is up.*\nerror seal: n3 is sealed/,
    ],
    ["a slow clock", { third: { clockSkewMs: -90_000 } }, /^error clocks: .* n3 is 90 s behind/],
    [
      "a full disk",
      { third: { lowSpace: true } },
      /^error disk: .* n3 is nearly full, so as the leader it rejects writes\.$/,
    ],
    ["an expiring certificate", { status: { certificateExpiresAt: inDays(3) } }, /^warning cert/],
    ["an expired one", { status: { certificateExpiresAt: inDays(-1) } }, /^error cert.* expired/],
    [
      "mixed versions",
      { third: { version: "0.3.0" } },
      /^warning versions: .*0\.2\.0 on n1, n2; 0\.3\.0 on n3\.$/,
    ],
    ["no schedule of backups", { status: { backup: {} } }, /^error backups: No backups are/],
    ["a stated choice of no backups", { status: { backup: {}, noBackups: true } }, /^$/],
    ["no backup yet", { status: { backup: { intervalSeconds: 60 } } }, /^warning backups: .* yet/],
    [
      "an old backup",
      { status: { backup: { ...backup, ageSeconds: 10_800 } } },
      /^error backups: .* 3 h old, and one is due every 60 min\.$/,
    ],
    [
      "a failing backup",
      { status: { backup: { ...backup, failing: true, lastFailure: "No space" } } },
      /^error backups: The last backup failed: No space\.$/,
    ],
    ["a hold", { status: { hold: { reason: "restored" } } }, /^warning hold: /],
  ];
  for (const [what, changes, expected] of cases) {
    it(`finds ${what}`, () => {
      assert.match(problemsWith(changes), expected);
    });
  }
});

describe("the checks of a region from one node's status", () => {
  const up = {
    standing: "voter",
    reachable: true,
    certificateExpiresAt: inDays(90),
    sealed: false,
    lowSpace: false,
    clockSkewMs: 0,
  };
  const problems = (third: ClusterMember): string => {
    const members = [
      { ...up, nodeId: "n1" },
      { ...up, nodeId: "n2" },
      { ...third, nodeId: "n3" },
    ];
    return checkStatus(surveyFrom({ nodeId: "n1", leader: "n1", members, backup }), now)
      .filter(({ status }) => status !== "ok")
      .map(({ status, check, message }) => `${status} ${check}: ${message}`)
      .join("\n");
  };

  it("trusts the reports of the other members", () => {
    assert.equal(problems(up), "");
    assert.match(problems({ ...up, certificateExpiresAt: inDays(3) }), /^warning cert.* of n3 /);
  });

  it("does not call the certificates of a silent member valid", () => {
    assert.match(
      problems({ standing: "voter", reachable: false }),
      /\nerror members: n3 .* n1 has no report from it\.\n(skipped .*\n)*skipped certificates: Not checked on n3/,
    );
  });
});
