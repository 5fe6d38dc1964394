import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "mocha";
import { textOf, utf8 } from "../../../src/base/bytes.ts";
import { logIndex, nodeId } from "../../../src/base/ids.ts";
import type { Member } from "../../../src/core/consensus/membership/region-membership.ts";
import type { AutoOrder } from "../../../src/contract/local/launch-order.ts";
import {
  createAuthority,
  issueCertificate,
  openAuthority,
} from "../../../src/core/crypto/certificate-authority.ts";
import { ClusterSecret } from "../../../src/core/crypto/cluster-secret.ts";
import { defaults, newConfiguration } from "../../../src/node/config/node-directory.ts";
import {
  firstStep,
  isNeededForQuorum,
  supersededMember,
  type Survey,
} from "../../../src/node/discovery/decisions.ts";
import {
  serveHello,
  memberState,
  readInvite,
  requestInvite,
  type EmptyState,
  type MemberState,
  type RunningState,
} from "../../../src/node/discovery/protocol.ts";
import { autoConfiguration, requireValidMembers } from "../../../src/node/launch/auto-start.ts";
import {
  listenForRegions,
  type RegionListenerDeps,
} from "../../../src/features/replication/transport/listen-regions.ts";
import { temporaryFolder, type TemporaryFolder } from "../../support/temporary-folder.ts";

const members = ["a:7400", "b:7400", "c:7400"];

function empty(name: string, changes: Partial<EmptyState> = {}): EmptyState {
  return {
    kind: "empty",
    address: `${name}:7400`,
    region: "eu",
    account: "1",
    members,
    waitId: name,
    ...changes,
  };
}

function running(name: string, changes: Partial<RunningState> = {}): RunningState {
  const flags = { isLeader: false, isReady: true, isWaitingToStop: false };
  return {
    kind: "running",
    address: `${name}:7400`,
    region: "eu",
    account: "1",
    clusterId: "one",
    ca: "ca",
    ...flags,
    ...changes,
  };
}

const silent: MemberState = { kind: "unknown", address: "c:7400", problem: "is unreachable" };

describe("an empty member", () => {
  const step = (states: MemberState[], changes: Partial<Survey> = {}) =>
    firstStep({ self: empty("a"), states, earlier: states, expiredAt: undefined, ...changes });
  const bothEmpty = [empty("b"), empty("c")];

  it("founds a region if it is the first and all were empty in two rounds", () => {
    assert.deepEqual(step(bothEmpty), { kind: "found" });
  });

  it("joins through a ready leader, whatever the others do", () => {
    assert.deepEqual(step([running("b", { isLeader: true }), silent]), {
      kind: "join",
      address: "b:7400",
      ca: "ca",
    });
  });

  const backedUp = (name: string, time: string, changes: Partial<EmptyState> = {}) =>
    empty(name, {
      backups: { newest: { name: time, location: `/b/${time}`, clusterId: "old" } },
      ...changes,
    });

  it("founds a region that replaces the cluster of the newest backup", () => {
    assert.deepEqual(step([backedUp("b", "1"), empty("c")], { replaces: "old" }), {
      kind: "found",
    });
  });

  it("restores if it is the member that has the newest backup", () => {
    const self = backedUp("c", "2", { canRestore: true });
    const others = [backedUp("a", "1", { canRestore: true }), empty("b")];

    assert.deepEqual(step(others, { self, restoreFrom: "/b" }), { kind: "found" });
  });

  const waits: readonly (readonly [string, MemberState[], Partial<Survey>, RegExp])[] = [
    ["a member is silent", [empty("b"), silent], {}, /c:7400 is unreachable/],
    ["it is not the first", [empty("a"), empty("c")], { self: empty("b") }, /a:7400 creates/],
    ["there was one round", bothEmpty, { earlier: [] }, /every member is empty$/],
    [
      "a member restarted",
      bothEmpty,
      { earlier: [empty("b"), empty("c", { waitId: "x" })] },
      /empty$/,
    ],
    [
      "any member has a backup",
      [backedUp("b", "1"), backedUp("c", "2")],
      { replaces: "another" },
      /--restore-from \/b\/2, .*--replaces old/,
    ],
    [
      "the backup to restore is not the newest",
      [backedUp("b", "1", { canRestore: true }), backedUp("c", "2")],
      { restoreFrom: "/b/1" },
      /--restore-from \/b\/2, .*To restore \/b\/1 instead.*--replaces old/,
    ],
    [
      "another member has the backup to restore",
      [backedUp("b", "1", { canRestore: true }), empty("c")],
      { restoreFrom: "/b/1" },
      /b:7400 creates/,
    ],
    [
      "a backup destination cannot be read",
      [empty("b", { backups: { problem: "EIO" } }), empty("c")],
      {},
      /b:7400 cannot use its backup destination \(EIO\)/,
    ],
    ["the time is over", bothEmpty, { expiredAt: "noon" }, /passed at noon/],
    [
      "the lists differ",
      [empty("b", { members: members.toReversed() }), empty("c")],
      {},
      /different --members/,
    ],
    ["the regions differ", [empty("b", { region: "us" }), empty("c")], {}, /has --region us/],
    [
      "the accounts differ",
      [running("b", { isLeader: true, account: "2" }), silent],
      {},
      /has --account 2/,
    ],
    ["one member is left", [empty("b"), running("c", { isReady: false })], {}, /force-new-cluster/],
    [
      "the leader is of another region",
      [running("b", { isLeader: true, region: "us" }), silent],
      {},
      /has --region us/,
    ],
    [
      "there are two clusters",
      [running("b", { isLeader: true }), running("c", { clusterId: "two" })],
      {},
      /not all of one/,
    ],
  ];
  for (const [when, states, changes, reason] of waits) {
    it(`waits if ${when}`, () => {
      const found = step(states, changes);

      assert.match(found.kind === "wait" ? found.reason : found.kind, reason);
    });
  }
});

describe("a running member", () => {
  it("is needed while the other voters are no quorum, except in a shutdown", () => {
    const [b, c, d] = [running("b"), running("c"), running("d")];

    assert.equal(isNeededForQuorum([b, c]), false);
    assert.equal(isNeededForQuorum([b, running("c", { isReady: false })]), true);
    assert.equal(isNeededForQuorum([b, empty("c")]), true);
    assert.equal(isNeededForQuorum([b, c, d, silent]), false);
    assert.equal(isNeededForQuorum([b, c, silent, silent]), true);
    assert.equal(isNeededForQuorum([running("b", { isWaitingToStop: true }), silent]), false);
  });

  it("is replaced only if it is silent and another member responds at its address", () => {
    const member = (
      id: string,
      peer: string,
      standing: Member["standing"],
      state: "up" | "down",
    ): Member => ({
      nodeId: nodeId(id),
      standing,
      addresses: { peer, grpc: peer, https: peer },
      progress: { isActive: state === "up", matchIndex: logIndex(1), mode: "replicate" },
    });
    const superseded = (members: Member[], last = 1) =>
      supersededMember({ members, lastIndex: logIndex(last) });
    const [dead, heir] = [member("old", "a", "voter", "down"), member("new", "a", "learner", "up")];
    const returned = member("old", "a", "voter", "up");

    assert.deepEqual(superseded([dead, heir]), { dead: "old", learner: "new" });
    assert.equal(superseded([dead, member("new", "b", "learner", "up")]), undefined);
    assert.equal(superseded([returned, heir]), undefined);
    assert.deepEqual(superseded([returned, member("new", "a", "learner", "down")]), {
      dead: "new",
      learner: undefined,
    });
    // The old member died a moment ago, and the new one is admitted but has not responded yet.
    assert.equal(superseded([returned, member("new", "a", "learner", "down")], 2), undefined);
  });
});

describe("the discovery protocol", () => {
  const secretText = "s".repeat(32);
  const [secret, other] = [new ClusterSecret(secretText), new ClusterSecret("o".repeat(32))];
  const request = { address: "a:7400", position: 0 };

  async function serve(answer: RegionListenerDeps["answer"]) {
    const ca = await createAuthority("test");
    const profile = {
      use: "peer",
      uri: "spiffe://holdfast/n",
      commonName: "n",
      lifetimeMs: 600_000,
    } as const;
    const pair = await issueCertificate(await openAuthority(ca), profile);
    const certificates = { ...pair, ca: ca.cert };
    const { port, close } = await listenForRegions({
      host: "127.0.0.1",
      port: 0,
      certificates,
      answer,
      onInternalError: assert.ifError,
    });
    return { address: `127.0.0.1:${port - 3}`, ca: ca.cert, [Symbol.asyncDispose]: close };
  }

  const problemOf = (state: MemberState): string =>
    state.kind === "unknown" ? state.problem : state.kind;

  it("believes only a member that has the secret and names the address that was called", async () => {
    let state = empty("b");
    await using server = await serve((received) => serveHello(received, secret, () => state));

    assert.equal(
      problemOf(await memberState(server.address, secret)),
      "leads to the member b:7400",
    );
    state = empty("b", { address: server.address });
    assert.deepEqual(await memberState(server.address, secret), state);
    assert.equal(
      problemOf(await memberState(server.address, other)),
      "has a different cluster secret",
    );
  });

  it("does not believe an earlier response", async () => {
    let first: Uint8Array | undefined;
    let address = "";
    await using server = await serve(
      async (received) =>
        (first ??= await serveHello(received, secret, () => empty("b", { address }))),
    );
    ({ address } = server);

    assert.equal(problemOf(await memberState(address, secret)), "empty");
    assert.match(problemOf(await memberState(address, secret)), /did not prove/);
  });

  it("never sends the secret, and requests a token only from a node of the proven CA", async () => {
    const bodies: string[] = [];
    await using server = await serve(async ({ call, readBody }) => {
      using body = await readBody();
      bodies.push(`${call} ${textOf(body.bytes) ?? ""}`);
      return utf8("{}");
    });
    const { cert: ca } = await createAuthority("the region");

    assert.match(problemOf(await memberState(server.address, secret)), /did not prove/);
    await assert.rejects(requestInvite({ ...server, ca }, secret, request), /certificate/);

    assert.match(bodies.join("\n"), /^hello \{"message":"[\da-f-]{36}","mac":"[\w-]{43}"\}$/);
    assert.ok(!bodies.join().includes(secretText));
  });

  it("invites only a caller that has the secret", async () => {
    let ca = "";
    await using server = await serve(async (received) =>
      utf8((await readInvite(received, secret, ca)).address),
    );
    ({ ca } = server);

    assert.equal(await requestInvite(server, secret, request), "a:7400");
    await assert.rejects(requestInvite(server, other, request), /join_token_refused/);
  });

  it("derives other first credentials for another secret or cluster", () => {
    const all = [
      secret.firstCredentials("one"),
      secret.firstCredentials("two"),
      other.firstCredentials("one"),
    ];

    assert.deepEqual(secret.firstCredentials("one"), all[0]);
    assert.equal(
      new Set(all.flatMap((each) => [each.token, each.accessKeyId, each.secretAccessKey])).size,
      9,
    );
  });
});

describe("the flags of server auto", () => {
  let folder: TemporaryFolder;
  const at = (host: string) => ({ host, port: undefined });

  before(async () => {
    folder = await temporaryFolder();
  });
  after(() => folder[Symbol.asyncDispose]());

  function file(name: string, content: string): string {
    writeFileSync(join(folder.path, name), content);
    return join(folder.path, name);
  }

  function order(changes: Partial<AutoOrder>): AutoOrder {
    const clusterSecretFile = file("secret", "s".repeat(32));
    const list = { advertise: at("a"), members: ["a", "b", "c"].map(at) };
    return {
      kind: "auto",
      dataDir: "",
      region: "eu",
      stopWait: 0,
      clusterSecretFile,
      ...list,
      ...changes,
    };
  }

  it("rejects a short secret, and a list that is not of three or five with this member", () => {
    const rejects = (changes: Partial<AutoOrder>, message: RegExp): void => {
      assert.throws(() => {
        requireValidMembers(order(changes));
      }, message);
    };

    rejects({ clusterSecretFile: file("short", "hunter2") }, /fewer than 32 characters/);
    rejects({ clusterSecretFile: join(folder.path, "none") }, /ENOENT/);
    rejects({ members: [at("a")] }, /three or five/);
    rejects({ members: ["a", "a", "b"].map(at) }, /three or five different/);
    rejects({ advertise: at("d") }, /d:7400 is not in --members/);
  });

  describe("with a zone", () => {
    const stored = newConfiguration({ ...defaults, clusterId: "c", nodeId: "n7" });
    const siteWith = (changes: Partial<AutoOrder>) =>
      autoConfiguration(stored, order(changes)).site;

    it("takes the zone as its site", () => {
      assert.equal(siteWith({ zone: "eu-west-1a" }), "eu-west-1a");
    });

    it("has no site if the zone is empty", () => {
      assert.equal(siteWith({ zone: "" }), undefined);
    });

    it("accepts every zone that a Kubernetes label can name", () => {
      assert.equal(siteWith({ zone: "US-ASHBURN_AD.1" }), "us-ashburn-ad-1");
    });

    it("prefers --site", () => {
      assert.equal(siteWith({ zone: "eu-west-1a", site: "dublin" }), "dublin");
    });

    it("prefers the site of its settings", () => {
      const settings = file("settings", '{"site":"dublin"}');

      assert.equal(siteWith({ zone: "eu-west-1a", settings }), "dublin");
    });
  });

  it("applies today's settings to the stored identity, and forgets yesterday's", () => {
    const stored = newConfiguration({
      ...defaults,
      clusterId: "c",
      nodeId: "n7",
      backup: { to: "/old" },
      compactAudit: true,
    });
    const withSettings = (text: string) =>
      autoConfiguration(stored, order({ settings: file("settings", text) }));

    const { nodeId: id, audit, backup } = withSettings('{"audit":{"stdout":true}}');

    assert.deepEqual([id, audit, backup], ["n7", { directory: "audit", stdout: true }, undefined]);
    assert.equal(withSettings("{}").compactAudit, true);
    assert.equal(withSettings('{"compactAudit":false}').compactAudit, false);
    assert.throws(() => withSettings('{"nodeId":"n1"}'), /sets nodeId/);
    assert.throws(() => withSettings('{"limit":{}}'), /settings: the file has an unknown key/);
    assert.throws(() => withSettings("{"), /Cannot read --settings/);
  });
});
