// A result has three values: fine, not fine, and not checked. Each row here takes away what one
// check judges by, and the check must then no longer say "ok".
import assert from "node:assert/strict";
import { rmSync, symlinkSync, writeFileSync } from "node:fs";
import { describe, it } from "mocha";
import {
  checksOf,
  healthChecks,
  type CheckGroup,
  type CheckOf,
} from "../../../src/contract/health/checks.ts";
import { checkShares } from "../../../src/contract/health/shares.ts";
import { checkEnvironments } from "../../../src/contract/health/environments.ts";
import {
  healthObstacle,
  regionFindings,
  surveyFrom,
} from "../../../src/contract/health/status-checks.ts";
import { systemClock } from "../../../src/base/clock.ts";
import { RegionUnreachable } from "../../../src/features/replication/region-wire.ts";
import type { HealthFinding } from "../../../src/generated/public-contract.ts";
import { loadConfiguration } from "../../../src/node/config/config.ts";
import { checkNode } from "../../../src/node/doctor/check-node.ts";
import { to } from "../../features/replication/protected-fleet.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { commandRows, type ByCommand } from "./command-evidence.ts";
import { NodeSite } from "./node-drills.ts";
import { SimulatedSite } from "./simulated-site.ts";
import { once } from "node:events";
import { hostAndPort } from "../../../src/base/host-and-port.ts";

type Loss<Site> = readonly [when: string, cause: (site: Site) => unknown];
type RegionLoss = Loss<SimulatedSite>;

const secondMember = (when: string, change: object): RegionLoss => [
  when,
  ({ america }) =>
    (america.machine.others = [{ nodeId: "second", ...change }, { nodeId: "third" }]),
];

const memberDown = secondMember("a member is down", { reachable: false });
const noReport: RegionLoss = [
  "a member sends no report",
  ({ america }) => (america.machine.reporting = []),
];
const noLeader: RegionLoss = [
  "there is no leader",
  ({ america }) => (america.machine.hasLeader = false),
];
const noIndex: RegionLoss = [
  "the index is being rebuilt",
  ({ america }) => (america.group.view.isIndexComplete = () => false),
];
const onHold: RegionLoss = [
  "the region is on hold",
  ({ regions, america }) => regions.fleet.restoreOnHold(america, america.keep()),
];
const anHourPasses: RegionLoss = [
  "nothing has arrived from the other region for an hour",
  ({ regions }) => {
    regions.fleet.clock.advance(3_600_000);
  },
];
const noLink: RegionLoss = [
  "the other region does not respond",
  async ({ regions, america }) => {
    regions.fleet.network = () => Promise.reject(new RegionUnreachable("no route"));
    await america.links.runRound(to);
    regions.fleet.clock.advance(60_000);
  },
];

const regionRows: Readonly<Record<CheckOf<"status" | "leader">, readonly RegionLoss[]>> = {
  quorum: [memberDown, noLeader],
  members: [memberDown],
  seal: [memberDown, secondMember("a member does not report its seal", { sealed: undefined })],
  clocks: [memberDown, secondMember("a member reports no time", { clockSkewMs: undefined })],
  disk: [memberDown, secondMember("a member does not report its disk", { lowSpace: undefined })],
  certificates: [
    noReport,
    secondMember("a member reports no expiry", { certificateExpiresAt: undefined }),
  ],
  versions: [memberDown],
  backups: [["no backup is known", ({ america }) => (america.machine.backup = {})]],
  hold: [noLeader],
  restart: [noReport],
  unsealing: [noReport],
  "key-storage": [noReport],
  jobs: [noReport],
  audit: [noReport],
  "audit-shipping": [noReport],
  expiry: [noReport, noIndex],
  "ca-rotation": [noLeader],
  rotations: [noIndex],
  deadlines: [noIndex],
  leases: [onHold],
  webhooks: [onHold],
  syncs: [noLeader],
  addresses: [noLeader],
  keys: [noLeader],
  exposure: [noLeader],
  "follow-ups": [onHold],
  replication: [anHourPasses, noLink],
  orphans: [noLink],
  failover: [anHourPasses, noLink],
  standby: [anHourPasses, noLink],
};

const sealed: RegionLoss = [
  "this region cannot read its own state",
  (site) => {
    site.america.lock();
  },
];

/** A readiness check has no result of its own. It says "ok" through the verdict "ready". */
const readinessRows: Readonly<Record<CheckOf<"readiness">, RegionLoss>> = {
  unreachable: noLink,
  only_replicas: sealed,
  identities_not_shared: noLink,
  link_missing: noLink,
  target_failing: noLink,
  clock_differs: noLink,
  no_replica: sealed,
  environment_source_missing: sealed,
  failed_replica: sealed,
  lagging_replica: sealed,
  key_deletion_pending: noLink,
  key_not_disabled: noLink,
  key_unusable: noLink,
  application_key_unusable: noLink,
  application_key_without_backup: noLink,
  rotation_function_missing: noLink,
  rotation_superuser_missing: sealed,
  rotation_principal_missing: sealed,
  stand_in_missing: noLink,
  regional_policy: noLink,
  replica_key_differs: noLink,
  no_shared_host_name: noLink,
  certificate_name_missing: noLink,
  provider_not_allowed: noLink,
  sso_redirect_differs: noLink,
  primary_inactive: sealed,
  host_name_missing: noLink,
  webhook_missing: noLink,
  console_url_differs: noLink,
  backups_missing: noLink,
  sso_missing: noLink,
  outbound_host_missing: noLink,
  limit_lower: noLink,
  target_at_risk: noLink,
};

/** Makes `stat` fail for a file, also for root. */
function loop(name: string): (site: NodeSite) => void {
  return (site) => {
    rmSync(site.at(name), { force: true, recursive: true });
    symlinkSync(site.at(name), site.at(name));
  };
}

const keyProgram = (program: string) => (site: NodeSite) => {
  site.configure({
    rootKeyFile: undefined,
    unseal: [{ kind: "command", program: ["sh", "-c", program] }],
  });
};

const nodeRows: Readonly<Record<Exclude<CheckOf<"node">, ByCommand>, Loss<NodeSite>>> = {
  certificates: [
    "its file is empty",
    (site) => {
      writeFileSync(site.at("server.crt"), "");
    },
  ],
  "file-modes": ["a file cannot be examined", loop("admin.env")],
  "key-program": ["the program returns nothing", keyProgram("true")],
  disk: ["the data directory cannot be examined", loop("rows")],
  ports: [
    "its port cannot be tried",
    ({ neighbour, configuration }) =>
      once(neighbour.listen(hostAndPort(configuration.listen.https)), "listening"),
  ],
};

describe("a health check without its evidence", () => {
  it("has a row here, whichever check it is", () => {
    const covered = {
      status: regionRows,
      leader: regionRows,
      readiness: readinessRows,
      node: { ...nodeRows, ...commandRows },
      // The last two are tested below. `commandRows` start processes, so drills.slow.test.ts runs
      // them.
      client: { ...commandRows, environments: true, shares: true },
    };

    const missing = (Object.keys(healthChecks) as CheckGroup[]).flatMap((group) =>
      checksOf(group).filter((check) => !(check in covered[group])),
    );

    assert.deepEqual(missing, []);
  });

  async function openRegions(): Promise<SimulatedSite> {
    const site = await SimulatedSite.open();
    const webhook = { name: "hook", url: "https://127.0.0.1:9/" };
    await site.america.call("CreateWebhook", webhook);
    await site.regions.settle();
    await site.america.links.runRound(to);
    await site.america.call("CheckReadiness", { to });
    return site;
  }

  const leaderFindings = async (region: SimulatedSite["america"]) =>
    (await region.call("CheckHealth", {})).findings as readonly HealthFinding[];

  /** As `doctor` and the console combine the status with the leader's findings. */
  async function statusesIn({ america }: SimulatedSite): Promise<(name: string) => string[]> {
    const status = america.health.status();
    const served = healthObstacle(status) ?? (await leaderFindings(america));
    const findings = regionFindings(surveyFrom(status), served, america.parts.clock.now());
    return (name) => findings.filter(({ check }) => check === name).map((each) => each.status);
  }

  // Opening the regions takes most of the time, so the checks that share a loss share a test.
  for (const loss of new Set(Object.values(regionRows).flat())) {
    const [when, cause] = loss;
    const checks = Object.entries(regionRows).flatMap(([check, losses]) =>
      losses.includes(loss) ? [check] : [],
    );
    it(`is not ok when ${when}: ${checks.join(", ")}`, async () => {
      const site = await openRegions();
      const before = await statusesIn(site);

      await cause(site);

      const after = await statusesIn(site);
      for (const check of checks) {
        assert.deepEqual(before(check), ["ok"], check);
        assert.ok(after(check).length > 0 && !after(check).includes("ok"), check);
      }
    });
  }

  it("says not checked for a check that the leader's release lacks", async () => {
    const { america } = await openRegions();
    const served = (await leaderFindings(america)).filter(({ check }) => check !== "expiry");

    const all = regionFindings(
      surveyFrom(america.health.status()),
      served,
      america.parts.clock.now(),
    );

    assert.match(all.find(({ check }) => check === "expiry")?.message ?? "", /^Not checked/);
  });

  for (const loss of new Set(Object.values(readinessRows))) {
    const [when, cause] = loss;
    it(`readiness does not say ready when ${when}`, async () => {
      const site = await openRegions();
      const isReady = () =>
        site.america.call("CheckReadiness", { to }).then(
          ({ ready }) => ready === true,
          () => false,
        );
      assert.ok(await isReady());

      await cause(site);

      assert.ok(!(await isReady()));
    });
  }

  it("readiness names a check that could not run in the other region", async () => {
    const { america, europe } = await openRegions();
    europe.machine.reporting = [];

    const { warnings } = await america.call("CheckReadiness", { to });

    assert.match(JSON.stringify(warnings), /unsealing: second: Not checked/);
  });

  for (const [check, [when, cause]] of Object.entries(nodeRows)) {
    it(`${check} of a node does not say ok when ${when}`, async () => {
      await using folder = await temporaryFolder();
      const site = new NodeSite(folder.path);
      await site.write();
      keyProgram("cat")(site);
      const statuses = async () => {
        const file = site.at("config.json");
        const { findings } = await checkNode(loadConfiguration(file), systemClock.now());
        return findings.filter((each) => each.check === check).map(({ status }) => status);
      };
      assert.deepEqual(await statuses(), ["ok"]);

      await cause(site);

      const found = await statuses();
      site.neighbour.close();
      assert.ok(found.length > 0 && !found.includes("ok"), found.join());
    });
  }

  it("environments does not say ok when they cannot be listed", async () => {
    const findings = await checkEnvironments(() => Promise.reject(new Error("timed out")));

    assert.deepEqual(
      findings.map(({ status }) => status),
      ["skipped"],
    );
  });

  it("shares does not say ok when they cannot be listed", async () => {
    const findings = await checkShares(() => Promise.reject(new Error("timed out")));

    assert.deepEqual(
      findings.map(({ status }) => status),
      ["skipped"],
    );
  });
});
