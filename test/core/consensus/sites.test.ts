import assert from "node:assert/strict";
import { describe, it } from "mocha";
import type { NodeId } from "../../../src/base/ids.ts";
import { endpointProblem, siteProblem } from "../../../src/contract/health/sites.ts";
import {
  LeaderPreference,
  type PreferenceDeps,
} from "../../../src/core/consensus/membership/leader-preference.ts";
import { RoundTrips } from "../../../src/core/consensus/peers/round-trips.ts";
import { usualWatch } from "../../../src/core/consensus/runtime/self-watch.ts";
import type { RaftState } from "../../../src/core/raft/state.ts";
import { memberView } from "../../../src/core/services/cluster/change-members.ts";
import { shippingChecks } from "../../../src/features/audit-shipping/health.ts";
import { until } from "../../support/waiting.ts";
import { follower, leader, n1, n2, n3, settledLeader } from "../raft/one-node.ts";
import { RunningRegion, soon } from "./running-region.ts";

describe("the round trip to a peer", () => {
  it("is the least of the last 30, whatever the clocks, and counts for at most 300 ms", () => {
    let now = 0;
    const [here, there] = [new RoundTrips(() => now), new RoundTrips(() => now + 77_000)];
    const exchange = (ms: number): number | undefined => {
      for (const [sender, receiver] of [
        [here, there],
        [there, here],
      ] as const) {
        const stamps = sender.stampsFor(n1);
        now += ms / 2;
        receiver.take(n1, stamps);
        now += 400;
      }
      return here.to(n1);
    };
    here.take(n1, {});
    assert.equal(here.stampsFor(n1).echoMs, undefined);
    here.take(n1, { sentAtMs: 1, echoMs: 5_000 });

    assert.deepEqual([here.to(n1), exchange(160), here.longest([n1, n2])], [undefined, 160, 160]);
    assert.deepEqual(Array.from({ length: 30 }, () => exchange(400)).slice(-2), [160, 400]);
    assert.equal(here.longest([n1]), 300);
  });
});

describe("the preference for a leader", () => {
  const claim = { wantsLead: true, isLocked: false, space: "enough" } as const;
  const leading = settledLeader();
  let now = 0;

  function preference(own: Partial<PreferenceDeps> = {}, report = {}): LeaderPreference {
    return new LeaderPreference({
      isPreferred: false,
      promotion: { lagEntries: 1_000, stableMs: 10_000 },
      state: () => leading,
      monotonicMs: () => now,
      reports: () => new Map([[n2, { ...claim, ...report }]]),
      ...own,
    });
  }

  /** The seconds, out of 15, in which it starts a transfer. */
  const transfers = (subject: LeaderPreference) =>
    [...Array(15).keys()].filter(() => {
      now += 1_000;
      return subject.successor() === n2;
    });

  it("transfers once a claim has lasted, and waits as long before it tries again", () => {
    assert.deepEqual(transfers(preference()), [10]);
  });

  it("transfers to no node that is unfit, and never from a preferred one", () => {
    const configuration = { ...leading.configuration, voters: new Set([n1, n3]) };
    const transferring = { ...leading.role, transfer: { to: n3, ticksLeft: 1 } };
    const states = [
      leader(),
      follower(n3),
      { ...leading, configuration },
      { ...leading, role: transferring },
    ];
    const subjects = [
      ...[{ wantsLead: false }, { isLocked: true }, { space: "low" }].map((each) =>
        preference({}, each),
      ),
      ...states.map((state) => preference({ state: () => state })),
      preference({ isPreferred: true }),
    ];

    assert.deepEqual(subjects.flatMap(transfers), []);
  });

  it("leaves the lead with an operator's choice, for that term only", () => {
    const inTerm = (ahead: number) => ({ ...leading, term: leading.term + ahead }) as RaftState;
    const former = preference();
    former.choose(n1);
    assert.deepEqual(transfers(former), []);
    former.choose(n3);
    const informed = (as: NodeId, ahead: number) => {
      const next = preference({ state: () => inTerm(ahead) });
      next.take(former.claimFor(as));
      return transfers(next);
    };

    assert.deepEqual([informed(n3, 1), informed(n3, 2), informed(n2, 1)], [[], [10], [10]]);
  });

  it("is known of a peer that is unable to lead, until that peer drops it", () => {
    const subject = preference();
    subject.notePreference(n2, { prefersLead: true });
    assert.equal(subject.isPreferred(n2), true);

    subject.notePreference(n2, {});
    assert.equal(subject.isPreferred(n2), false);
  });

  it("is not claimed without a quorum, or for ten minutes after a slow disk", () => {
    const subject = preference({ isPreferred: true });
    const alone = preference({ isPreferred: true, reports: () => new Map() });
    subject.onSlowDisk();
    const claims = () => [subject, alone, preference()].map((each) => each.claimFor(n2).wantsLead);

    assert.deepEqual(claims(), [false, false, false]);
    now += 600_000;
    assert.deepEqual(claims(), [true, false, false]);
  });
});

describe("running nodes at three sites", () => {
  const start = () =>
    RunningRegion.start(undefined, undefined, (region) => {
      region.watch = { ...usualWatch, everyMs: 50 };
      region.promotion = { lagEntries: 1_000, stableMs: 0 };
      region.siteOf = (node) => ({ site: `site-${node}`, preferLeader: node === n3 });
    });

  it("give the lead to the preferred node, and know its site while it is down", async () => {
    await using region = await start();
    const node = (id: NodeId) => region.running.get(id) ?? assert.fail(id);
    const seen = () =>
      node(n1)
        .membership.members()
        .members.map(({ site, roundTripMs }) => `${site} ${typeof roundTripMs}`)
        .join();
    await until("n3 leads", () => seen() === "site-n1 number,site-n2 number,site-n3 undefined");
    const preferred = (by: NodeId) =>
      node(by)
        .membership.members()
        .members.filter((member) => memberView(member).preferredLeader)
        .map((member) => member.nodeId);
    assert.deepEqual(preferred(n3), [n3]);
    await until("n2 has n3's report", () => node(n2).peerReports().get(n3)?.prefersLead === true);
    await until("its site is stored", () => node(n1).view.member(n3)?.site !== undefined);

    await until("n2 is told that it was chosen", async () => {
      await (await region.leader()).node.membership.transfer(n2, soon()).catch(() => undefined);
      return [...node(n2).peerReports().values()].some(({ chosenInTerm }) => chosenInTerm);
    });
    await region.stopNode(n3);
    await region.stopNode(n1);
    region.siteOf = () => ({});
    await region.startNode(n1);

    await until("n1 has dropped its label", () => node(n2).view.member(n1)?.site === undefined);
    assert.match(seen(), /site-n3 undefined$/);
    assert.deepEqual(preferred(n2), [n3]);
  });
});

describe("the health of a region's sites", () => {
  /** A capital is a learner, and a hyphen has no site. */
  const placed = (sites: string) =>
    Array.from(sites, (site) => ({
      site: site === "-" ? undefined : site,
      standing: /[A-Z]/.test(site) ? "learner" : "voter",
    }));

  it("warns if the voters span sites, and the loss of one would end the quorum", () => {
    const messageOf = (sites: string) => siteProblem(placed(sites))?.message ?? "";

    assert.deepEqual(["---", "aaa", "aaaB", "abc", "aabbc"].filter(messageOf), []);
    for (const sites of ["aab", "aabc", "aaabc", "aabCD"]) {
      assert.equal(messageOf(sites), "The loss of site a would end the quorum.");
    }
    assert.match(messageOf("ab-"), /a or b may end the quorum/);
  });

  it("warns a client that knows one node of several sites, but not one behind a load balancer", () => {
    const remedyOf = (sites: string, ...endpoints: string[]) => {
      const members = placed(sites).map((each, at) => ({ ...each, grpcAddress: `n${at}` }));
      return endpointProblem(members, endpoints)?.remedy;
    };

    assert.match(remedyOf("abc", "n0") ?? "", /n0,n1,n2/);
    assert.equal(
      remedyOf("abc", "n0", "n1") ?? remedyOf("abc", "lb") ?? remedyOf("aaa", "n0"),
      undefined,
    );
  });

  it("warns of a node that ships its audit log nowhere, but not at a single site", async () => {
    const warns = async (sites: string, auditShipping: object[]) => {
      const deps = { membership: { members: () => ({ members: placed(sites) }) } };
      const found = await shippingChecks({
        deps,
        reports: new Map([[n1, { auditShipping }]]),
      } as never);
      return JSON.stringify(found).includes("nowhere");
    };

    assert.deepEqual(
      [await warns("abc", []), await warns("abc", [{ lagSeconds: 0 }]), await warns("aaa", [])],
      [true, false, false],
    );
  });
});
