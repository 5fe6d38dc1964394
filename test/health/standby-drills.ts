// The drills of readiness that concern the standby itself, not its replicas.
import { versionToken } from "../replication/fleet-in-process.ts";
import { from } from "../replication/protected-fleet.ts";
import type { Drill } from "./drill.ts";
import type { SimulatedSite } from "./simulated-site.ts";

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
