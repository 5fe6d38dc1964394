// The drills that need only stored state, or a machine that a test cannot really provide.
import { randomUUID } from "node:crypto";
import { epochMs } from "../../../src/base/ids.ts";
import type { BackupStatus, ClusterMember } from "../../../src/generated/public-contract.ts";
import { dayMs } from "../../../src/core/secrets/limits.ts";
import { underNewKeys } from "../../node/new-keys/under-new-keys.ts";
import { allow, from, to } from "../../features/replication/protected-fleet.ts";
import { addressDrill } from "./address-drill.ts";
import type { Drill } from "./drill.ts";
import { standbyDrills } from "./standby-drills.ts";
import type { SimulatedSite } from "./simulated-site.ts";
import { shippingDrills } from "./shipping-drills.ts";
import { expiryDrill } from "./expiry-drill.ts";
import { storeLocalState } from "../../features/replication/local-key-state.ts";

type Step = (site: SimulatedSite) => unknown;

const addReplicaRegions = [{ region: to }];
/** Registered, and never called. */
const url = "https://127.0.0.1:9/";

/** What the second and the third member report. */
function members(second: ClusterMember, third: ClusterMember = {}): Step {
  return ({ america }) => {
    america.machine.others = [
      { nodeId: "second", ...second },
      { nodeId: "third", ...third },
    ];
  };
}

async function createUnsharedWebhook({ america, europe, regions }: SimulatedSite): Promise<void> {
  europe.announceLevel(19);
  await america.call("CreateWebhook", { name: "ops", url });
  await regions.settle();
}

async function upgradeStandby({ europe, regions }: SimulatedSite): Promise<void> {
  europe.announceLevel(20);
  await regions.settle();
}

const repairMembers = members({});

function backup(change: BackupStatus): Step {
  return ({ america: { machine } }) => (machine.backup = { ...machine.backup, ...change });
}

function write(secretString: string) {
  return { secretId: "db", secretString, clientRequestToken: randomUUID() };
}

async function fallBehind({ regions, america }: SimulatedSite): Promise<void> {
  await regions.create("db", { addReplicaRegions });
  await regions.settle();
  await america.call("PutSecretValue", write("new"));
  regions.fleet.clock.advance(60_000);
}

async function collide({ regions, europe }: SimulatedSite): Promise<void> {
  await europe.call("CreateSecret", { name: "db", clientRequestToken: randomUUID() });
  await regions.create("db");
  await regions.protect();
}

async function freeTheName({ europe }: SimulatedSite): Promise<void> {
  await europe.call("DeleteSecret", { secretId: "db", forceDeleteWithoutRecovery: true });
}

async function configureRotation(site: SimulatedSite): Promise<void> {
  await site.regions.rotate("db", "random-value");
  await site.rotateWhatIsDue();
}

async function rotateWithSuperuser(site: SimulatedSite): Promise<void> {
  const { regions } = site;
  const secretString = JSON.stringify({ masterarn: await regions.create("root") });
  await regions.create("db", { secretString, addReplicaRegions });
  await configureRotation(site);
  await regions.settle();
}

async function nameOnlyAmerica({ regions }: SimulatedSite): Promise<void> {
  await regions.user("app", allow("*", `arn:aws:secretsmanager:${from}:*`));
  await regions.settle();
}

export const simulatedDrills: readonly Drill<SimulatedSite>[] = [
  addressDrill,
  {
    check: "status/quorum",
    when: "a lost majority",
    cause: members({ reachable: false }, { reachable: false }),
    prints: /^error: There is no quorum: 1 of 3.* Start the others/,
    remedy: repairMembers,
  },
  {
    check: "status/quorum",
    when: "no tolerance for a failure",
    cause: members({ reachable: false }),
    prints: /^warning: 2 of 3 voters are up.* Bring the others back/,
    remedy: repairMembers,
  },
  {
    check: "status/backups",
    when: "a failed backup",
    cause: backup({ failing: true, lastFailure: "The bucket is gone" }),
    prints: /^error: .* The bucket is gone\. Check that \/backups is mounted/,
    remedy: backup({ failing: false }),
  },
  {
    check: "status/backups",
    when: "an old backup",
    cause: backup({ ageSeconds: 86_400 }),
    prints: /^error: The last verified backup is 24 h old.* Look for the cause/,
    remedy: backup({ ageSeconds: 1 }),
  },
  {
    check: "status/clocks",
    when: "stored time that is ahead",
    cause: ({ america }) => (america.machine.storedTimeAheadMs = 3_600_000),
    prints: /^warning: The region's stored time is 60 min ahead.* ends within 2 h/,
    remedy: ({ america }) => (america.machine.storedTimeAheadMs = 0),
  },
  {
    check: "status/clocks",
    when: "a clock that is off",
    cause: members({ clockSkewMs: -30_000 }),
    prints: /^error: The clock of second is 30 s behind.* Correct it/,
    remedy: repairMembers,
  },
  {
    check: "status/disk",
    when: "a full disk",
    cause: members({ lowSpace: true }),
    prints: /^error: The data disk of second is nearly full, .* rejects writes. Free or add space/,
    remedy: repairMembers,
  },
  {
    check: "status/certificates",
    when: "an expired certificate",
    cause: members({ certificateExpiresAt: epochMs(0) }),
    prints: /^error: A certificate of second expired .* Replace its files/,
    remedy: repairMembers,
  },
  {
    check: "status/versions",
    when: "an unfinished upgrade",
    cause: members({ version: "0.2.0" }),
    prints: /^warning: .* 0\.2\.0 on second; .* Finish the upgrade/,
    remedy: repairMembers,
  },
  {
    check: "status/hold",
    when: "a restored region",
    cause: async ({ regions, america }) => {
      const { machine } = await regions.fleet.restoreOnHold(america, america.keep());
      machine.others = america.machine.others;
    },
    prints: /^warning: The region is on hold/,
    remedy: (_site, follow) => follow("cluster resume", {}, "--yes"),
  },
  {
    check: "leader/audit",
    when: "an audit log that cannot be written",
    cause: ({ america }) => (america.machine.report = { isAuditWritable: false }),
    prints: /^error: us-east-1-n1: .* Enlarge the volume of its audit directory/,
    remedy: ({ america }) => (america.machine.report = {}),
  },
  expiryDrill,
  ...shippingDrills,
  {
    check: "leader/deadlines",
    when: "an overdue rotation",
    cause: async (site) => {
      await site.regions.create("db");
      await configureRotation(site);
      site.regions.fleet.clock.advance(32 * dayMs);
    },
    prints: /^warning: The rotation of db was due by/,
    remedy: async (site, follow) => {
      await follow("rotation show");
      await follow("secret rotate");
      await site.rotateWhatIsDue();
    },
  },
  {
    check: "leader/deadlines",
    when: "an overdue rotation that is unfinished",
    cause: async ({ regions }) => {
      await regions.create("db");
      await regions.rotate("db", "random-value");
      regions.fleet.clock.advance(32 * dayMs);
    },
    prints: /^warning: The rotation of db was due by/,
    remedy: async (site, follow) => {
      await follow("rotation retry");
      await site.rotateWhatIsDue();
    },
  },
  {
    check: "leader/replication",
    when: "a failed replica",
    cause: collide,
    prints: /^error: Replication to eu-west-1 fails.* db already exists.* Fix the cause/,
    remedy: async (site, follow) => {
      await freeTheName(site);
      await follow("region compare");
    },
  },
  {
    check: "leader/replication",
    when: "a backlog",
    cause: fallBehind,
    prints: /^warning: Replication to eu-west-1 is 60 s behind/,
    remedy: ({ regions }) => regions.settle(),
  },
  {
    check: "leader/replication",
    when: "a region that was rebuilt empty",
    cause: async ({ regions, europe }) => {
      await regions.fleet.rebuild(europe);
      await regions.relink();
    },
    prints: /^error: Replication to eu-west-1 fails. eu-west-1 was rebuilt empty/,
    remedy: (site) => site.holdfast(to, ["region", "identities", "follow", from, "--yes"]),
  },
  {
    check: "leader/exposure",
    when: "a value from before the keys were replaced",
    cause: async ({ regions }) => {
      await regions.create("db");
      await underNewKeys(regions.fleet, regions.america);
      await regions.relink();
    },
    prints: /^warning: .* former keys reveal: 1\. Change or delete/,
    remedy: async ({ america }, follow) => {
      await follow("cluster exposed");
      await america.call("PutSecretValue", {
        secretId: "db",
        secretString: "new",
        clientRequestToken: randomUUID(),
      });
    },
  },
  {
    check: "leader/orphans",
    when: "a write that a failover replaced",
    cause: async (site) => {
      await fallBehind(site);
      await site.europe.call("FailOver", {});
      await site.regions.settle();
    },
    prints: /^warning: us-east-1 retains unreplicated writes/,
    remedy: async ({ america }, follow) => {
      await follow("region orphans list");
      const { orphans = [] } = await america.call("ListOrphans", {});
      for (const FOLDER of new Set(orphans.map(({ group = "" }) => group))) {
        await follow("region orphans delete", { FOLDER }, "--yes");
      }
    },
  },
  {
    check: "leader/failover",
    when: "a region that is not ready",
    cause: ({ regions }) => regions.protect(),
    prints: /^warning: eu-west-1 is not ready to take over/,
    remedy: (_site, follow) => follow("region stand-in"),
  },
  {
    check: "leader/standby",
    when: "a warning of readiness",
    cause: createUnsharedWebhook,
    prints: /^warning: Webhooks that eu-west-1 lacks, .*: 1/,
    remedy: upgradeStandby,
  },
  ...standbyDrills,
  {
    check: "readiness/identities_not_shared",
    when: "a region that stopped following",
    cause: ({ europe }) => europe.call("FollowIdentities", { region: to }),
    prints: /lack the principals[^]*region invite --standby[^]*region join TOKEN/,
    remedy: async ({ america, europe, regions }) => {
      const { ticket } = await america.call("InviteRegion", { standby: true });
      await europe.call("JoinRegion", { ticket, standby: true });
      await regions.settle();
    },
  },
  {
    check: "readiness/clock_differs",
    when: "a clock that is ahead",
    cause: ({ regions }) => (regions.fleet.timeIn(to).skewMs = 600_000),
    prints: /eu-west-1 is 10 min ahead[^]*synchronize the clocks/,
    remedy: ({ regions }) => (regions.fleet.timeIn(to).skewMs = 0),
  },
  {
    check: "readiness/no_replica",
    when: "an unprotected secret",
    cause: ({ regions }) => regions.create("db"),
    prints: /^ {2}db$/m,
    remedy: (_site, follow) => follow("region protect"),
  },
  {
    check: "readiness/failed_replica",
    when: "a name that is taken",
    cause: collide,
    prints: /remove the cause, then retry[^]*db already exists/,
    remedy: async (site, follow) => {
      await freeTheName(site);
      await follow("region compare");
    },
  },
  {
    check: "readiness/lagging_replica",
    when: "a backlog",
    cause: fallBehind,
    prints: /^ {2}db$[^]*wait until nothing is pending/m,
    remedy: ({ regions }) => regions.settle(),
  },
  {
    check: "readiness/key_unusable",
    when: "a key that is disabled in the other region",
    cause: async ({ regions, europe }) => {
      const keyId = await regions.createKey();
      await regions.create("db", { kmsKeyId: keyId });
      await regions.protect();
      await storeLocalState(regions.fleet, europe.name, keyId, "Disabled");
    },
    prints: /Keys of replicas that are disabled/,
    remedy: async (site, follow) => follow("key enable", { KEY: await site.keyOf("db") }),
  },
  {
    check: "readiness/rotation_function_missing",
    when: "a function that only this region has",
    cause: async ({ regions, america }) => {
      await regions.create("db", { addReplicaRegions });
      await regions.settle();
      await america.call("RegisterRotationFunction", { name: "own", url });
      await regions.rotate("db", "own");
    },
    prints: /^ {2}db: own$/m,
    remedy: (_site, follow) => follow("rotation function create", { NAME: "own", URL: url }),
  },
  {
    check: "readiness/rotation_superuser_missing",
    when: "a superuser secret without a replica",
    cause: rotateWithSuperuser,
    prints: /^ {2}db$/m,
    remedy: (_site, follow) => follow("region protect", { SUPERUSER: "root" }),
  },
  {
    check: "readiness/rotation_principal_missing",
    when: "a rotation that the bootstrap administrator configured",
    cause: rotateWithSuperuser,
    prints: /as a user or role[^]*^ {2}db$/m,
    remedy: async (site, follow) => {
      site.operator = await site.regions.user("operator", allow("*"));
      await follow("secret rotate", { SECRET: "db", FUNCTION: "random-value" });
    },
  },
  {
    check: "readiness/stand_in_missing",
    when: "a rule without a stand-in",
    cause: ({ regions }) => regions.protect(),
    prints: /reject requests which are signed for us-east-1/,
    remedy: (_site, follow) => follow("region stand-in"),
  },
  {
    check: "readiness/regional_policy",
    when: "a policy that names only this region",
    cause: nameOnlyAmerica,
    prints: /^ {2}user\/app policy own$/m,
    remedy: (_site, follow) => follow("region stand-in"),
  },
  {
    check: "readiness/replica_key_differs",
    when: "an explicit replica under the default key",
    cause: async (site) => {
      const { regions, europe } = site;
      await regions.create("db", { kmsKeyId: await regions.createKey(), addReplicaRegions });
      await nameOnlyAmerica(site);
      await europe.call("SetStandIn", { region: from, enabled: true });
    },
    prints: /^ {2}db$/m,
    remedy: async (site, follow) =>
      follow("secret replicate", { SECRET: "db", KEY: await site.keyOf("db") }),
  },
  {
    check: "readiness/webhook_missing",
    when: "a webhook that only this region has",
    cause: createUnsharedWebhook,
    prints: /^ {2}ops$/m,
    remedy: upgradeStandby,
  },
];
