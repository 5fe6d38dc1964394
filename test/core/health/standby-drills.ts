// The drills of readiness that concern the standby itself, not its replicas.
import { ownFeatureLevel } from "../../../src/core/machine/feature-level.ts";
import { versionToken } from "../../features/replication/fleet-in-process.ts";
import { from, to } from "../../features/replication/protected-fleet.ts";
import type { Drill } from "./drill.ts";
import type { SimulatedSite } from "./simulated-site.ts";

const third = "ap-south-1";

export const standbyDrills: readonly Drill<SimulatedSite>[] = [
  {
    check: "readiness/only_replicas",
    when: "a region that is the primary of no secret",
    cause: async ({ europe, regions }) => {
      await europe.call("CreateSecret", {
        name: "theirs",
        clientRequestToken: versionToken(1),
        addReplicaRegions: [{ region: from }],
      });
      await regions.settle();
    },
    prints: /in eu-west-1: holdfast region readiness --to us-east-1/,
    remedy: ({ regions }) => regions.create("db"),
  },
  {
    check: "readiness/release_too_old",
    when: "a grant on one secret, and a region of 0.3.0",
    cause: async ({ america, europe, regions }) => {
      await regions.protect();
      await europe.call("SetStandIn", { region: from, enabled: true });
      await regions.create("db");
      await america.call("CreatePrincipal", { principal: "user/dan" });
      await america.call("PutGrant", { holder: "user/dan", level: "read", prefix: "db" });
      await regions.settle();
      europe.announceLevel(14);
    },
    prints: /^ {2}grant on db to user\/dan$[^]*in eu-west-1: upgrade every node/m,
    remedy: ({ europe }) => {
      europe.announceLevel(ownFeatureLevel);
    },
  },
  {
    check: "readiness/link_missing",
    when: "a third region that only this one is linked with",
    cause: async ({ america, regions }) => {
      await regions.fleet.introduce(america, await regions.fleet.add(third));
      await regions.create("db", { addReplicaRegions: [{ region: to }, { region: third }] });
      await regions.settle();
    },
    prints: /^ {2}ap-south-1$[^]*in eu-west-1: holdfast region invite/m,
    remedy: ({ europe, regions: { fleet } }) => fleet.introduce(europe, fleet.region(third)),
  },
  {
    check: "leader/follow-ups",
    when: "a change that a failover undid",
    cause: async ({ america, europe, regions }) => {
      await america.call("CreateGroup", { group: "group/ops" });
      await europe.call("FailOver", {});
      await regions.settle();
    },
    prints: /^warning: Changes of identities that a failover or a restore has undone: 1\./,
    remedy: async (_site, follow) => {
      await follow("region identities show");
      await follow("doctor --dismiss");
    },
  },
  {
    check: "readiness/provider_not_allowed",
    when: "an identity provider that only this region may call",
    cause: ({ america, europe }) => {
      america.machine.report = { outboundHosts: ["* in identityProviderHosts"] };
      europe.machine.report = { outboundHosts: ["127.0.0.2 in identityProviderHosts"] };
      const issuer = "https://localhost:1";
      const provider = { provider: "provider/pods", issuer, audience: "a", keysUrl: issuer };
      return america.call("PutIdentityProvider", provider);
    },
    prints: /^ {2}provider\/pods: localhost$[^]*HOST in outbound\.identityProviderHosts/m,
    remedy: ({ europe }) =>
      (europe.machine.report = { outboundHosts: ["localhost in identityProviderHosts"] }),
  },
  {
    check: "readiness/target_failing",
    when: "a full disk in the other region",
    cause: ({ europe }) => (europe.machine.member = { lowSpace: true }),
    prints: /disk: The data disk of eu-west-1-n1 is nearly full. Free or add space/,
    remedy: ({ europe }) => (europe.machine.member = {}),
  },
  {
    check: "readiness/target_at_risk",
    when: "a wrong clock in the other region",
    cause: ({ europe }) => (europe.machine.member = { clockSkewMs: 30_000 }),
    prints: /clocks: The clock of eu-west-1-n1 is 30 s ahead.* Correct it/,
    remedy: ({ europe }) => (europe.machine.member = {}),
  },
];
