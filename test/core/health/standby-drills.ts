// The drills of readiness that concern the standby itself, not its replicas.
import { versionToken } from "../../features/replication/fleet-in-process.ts";
import { from, to } from "../../features/replication/protected-fleet.ts";
import type { Drill } from "./drill.ts";
import type { SimulatedSite } from "./simulated-site.ts";

const third = "ap-south-1";

function consoleDrill(
  check: Drill<SimulatedSite>["check"],
  ssoProviders: readonly string[],
): Drill<SimulatedSite> {
  const shared = { hostNames: ["127.0.0.9"], consoleUrl: "https://127.0.0.9", ssoProviders };
  return {
    check,
    when: "a console that only this region serves under the shared name",
    cause: ({ america, europe, regions }) => {
      america.machine.report = shared;
      europe.machine.report = { ...shared, consoleUrl: "https://127.0.0.2" };
      return regions.protect();
    },
    prints: /^ {2}https:\/\/127\.0\.0\.9$[^]*in eu-west-1: .* URL in console\.url/m,
    remedy: ({ europe }) => {
      europe.machine.report = shared;
    },
  };
}

export const standbyDrills: readonly Drill<SimulatedSite>[] = [
  consoleDrill("readiness/sso_redirect_differs", ["okta"]),
  consoleDrill("readiness/console_url_differs", []),
  {
    check: "readiness/primary_inactive",
    when: "a secret that had not arrived at a failover",
    cause: async ({ america, europe, regions }) => {
      await regions.create("db");
      await europe.call("SetStandIn", { region: from, enabled: true });
      await regions.protect({ standby: true });
      await america.call("SwitchOver", { to: europe.name });
      await regions.settle();
      await europe.call("CreateSecret", { name: "late", clientRequestToken: versionToken(1) });
      await america.call("FailOver", {});
      await regions.settle();
    },
    prints: /^ {2}late$[^]*in us-east-1: holdfast region failover --to us-east-1 --from eu-west-1/m,
    remedy: async ({ america, europe, regions }) => {
      await america.call("FailOver", { from: europe.name });
      await regions.settle();
    },
  },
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
    prints:
      /disk: The data disk of eu-west-1-n1 is nearly full, .* rejects writes. Free or add space/,
    remedy: ({ europe }) => (europe.machine.member = {}),
  },
  {
    check: "readiness/environment_source_missing",
    when: "an included folder without replicas",
    cause: async ({ regions }) => {
      await regions.create("shared/HOST");
      const tags = [{ key: "holdfast:environment", value: "" }];
      await regions.create("dev/.environment", { secretString: '{"include":["shared/"]}', tags });
      await regions.protect({ prefix: "dev/" });
    },
    prints: /^ {2}dev\/: shared\/HOST$/m,
    remedy: (_site, follow) => follow("region protect", { SOURCE: "shared/" }),
  },
];
