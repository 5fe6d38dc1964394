// Two regions in process that the real command line reaches. Their machines are simulated, so that
// a test can set a clock, fill a disk or run another release.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import type { Principal } from "../../../src/core/access/principal.ts";
import { isProblem, type Finding } from "../../../src/contract/health/finding.ts";
import type { OperationName } from "../../../src/contract/operations.ts";
import { later } from "../../../src/base/clock.ts";
import { inFourSteps } from "../../../src/features/rotation/functions/four-steps.ts";
import { RotationScheduler } from "../../../src/features/rotation/rotation-scheduler.ts";
import { CommandBench } from "../../cli/command-bench.ts";
import type { Run } from "../../cli/run-holdfast.ts";
import { orRefused } from "../../features/replication/fleet-in-process.ts";
import { from, ProtectedFleet, to } from "../../features/replication/protected-fleet.ts";
import { nameOf, problemsIn, readinessProblemsIn, type CheckId, type Site } from "./drill.ts";
import { eventually } from "../../support/waiting.ts";
import { RegionInProcess } from "../../features/replication/region-in-process.ts";

export class SimulatedSite implements Site {
  readonly regions: ProtectedFleet;
  /** Who runs the commands. Default: the bootstrap administrator. */
  operator: Principal | undefined;
  readonly #machines: readonly RegionInProcess["machine"][];

  private constructor(regions: ProtectedFleet) {
    this.regions = regions;
    this.#machines = [this.america.machine, this.europe.machine];
  }

  /** Without any finding. */
  static async open(): Promise<SimulatedSite> {
    const site = new SimulatedSite(await ProtectedFleet.open());
    for (const { machine } of [site.america, site.europe]) {
      machine.others = [{ nodeId: "second" }, { nodeId: "third" }];
      machine.reporting = ["second", "third"];
      machine.backup = { intervalSeconds: 3_600, ageSeconds: 60, destination: "/backups" };
    }
    return site;
  }

  get america(): RegionInProcess {
    return this.regions.fleet.region(from);
  }

  get europe(): RegionInProcess {
    return this.regions.fleet.region(to);
  }

  imitatedEvidence(): readonly unknown[] {
    const machines = this.#machines.map(({ member, others, backup, report, storedTimeAheadMs }) =>
      structuredClone({ member, others, backup, report, storedTimeAheadMs }),
    );
    return [...machines, this.regions.fleet.network];
  }

  async keyOf(secretId: string): Promise<string> {
    const { kmsKeyId = "" } = await this.america.call("DescribeSecret", { secretId });
    return kmsKeyId.replace(/.*\//, "");
  }

  /** As a node reports that a credential was presented to it. */
  async noteUse(credential: string, daysAgo = 0): Promise<void> {
    const { parts, service } = this.america;
    const day = Math.floor(parts.clock.now() / 86_400_000) - daysAgo;
    const { principal } = service.caller({ deadlineMs: Infinity });
    await this.america.call("NoteCredentialUses", { day, credentials: [credential] }, principal);
  }

  /** What the leader does in the background. */
  async rotateWhatIsDue(): Promise<void> {
    const { parts: services, service, group } = this.america;
    const upkeep = new RotationScheduler({
      services,
      caller: service.caller,
      functionAt: () =>
        inFourSteps("any", {
          next: async () => randomUUID(),
          set: async () => undefined,
          test: async () => undefined,
        }),
      later,
      onEvent: () => undefined,
      onInternalError: assert.ifError,
      onJobError: assert.ifError,
    });
    upkeep.poll();
    await eventually(async () => {
      await this.regions.settle();
      // An unfinished rotation ends first, and the one that is due follows it.
      const { run, dueBy = 0 } = group.view.secret("db")?.rotation ?? {};
      return run?.state !== "running" && dueBy > services.clock.now();
    }).finally(() => upkeep.close());
  }

  async problems(check: CheckId): Promise<string> {
    const { america } = this;
    if (check.startsWith("readiness/")) {
      return readinessProblemsIn(await america.call("CheckReadiness", { to }), check);
    }
    // In place of the background assessment.
    await america.call("CheckReadiness", { to });
    const health = await america.call("CheckHealth", {});
    // These links run no rounds of their own, so some of their evidence is missing.
    const findings =
      health.findings?.filter(({ message }) => !message?.startsWith("Not checked")) ?? [];
    const samples = await america.health.samples(america.parts);
    assert.equal(
      samples.reduce(
        (sum, [labels, count]) => sum + (labels["check"] === nameOf(check) ? count : 0),
        0,
      ),
      (findings as Finding[]).filter((each) => each.check === nameOf(check) && isProblem(each))
        .length,
      "the metric counts the same findings",
    );
    return problemsIn(findings, check);
  }

  /** The regions replicate after each request. */
  async holdfast(region: string, words: readonly string[]): Promise<Run> {
    await using bench = await CommandBench.open(async (operation, request) => {
      const response = await this.regions.fleet
        .region(region)
        .call(operation as OperationName, request, this.operator);
      // Rejected while a region is on hold.
      await orRefused(this.regions.settle());
      return response;
    });
    return await bench.holdfast(words);
  }
}
