// Runs a node's schedule of backups, with rounds that only the test starts.
import { BackupService } from "../../../src/features/backups/create-backup.ts";
import { ScheduledBackups } from "../../../src/features/backups/scheduled-backups.ts";
import type { BackgroundJob } from "../../../src/core/services/background-job.ts";
import { nodeCaller } from "../../../src/core/services/node-caller.ts";
import type { ServiceNode } from "../../core/services/service-node.ts";
import { sourceOf, type fewRows } from "../../core/storage/backups/backup-bytes.ts";
import { SetTimers } from "../../support/set-timers.ts";
import { until } from "../../support/waiting.ts";

type Options = Pick<
  ConstructorParameters<typeof ScheduledBackups>[0],
  "settings" | "identity" | "dataDir" | "openStore" | "onJobError"
> & { readonly rows: () => typeof fewRows };

export function runSchedule({ parts, clock }: ServiceNode, { rows, ...options }: Options) {
  const { identity, onJobError } = options;
  const timers = new SetTimers();
  const backups = new BackupService({
    settings: "{}",
    group: parts.group,
    identity,
    openSnapshot: () => ({ ...sourceOf(rows()), [Symbol.asyncDispose]: () => Promise.resolve() }),
    authorize: () => undefined,
    clock,
    onCorruption: (error) => {
      onJobError(error, "backups");
    },
  });
  const ignore = (): void => undefined;
  const jobs: BackgroundJob[] = [];
  const schedule = new ScheduledBackups({
    ...options,
    jobs,
    services: parts,
    caller: (wait) => nodeCaller(parts, identity.nodeId, wait),
    backups,
    log: { notice: ignore, warn: ignore, error: ignore },
    later: timers.later,
  });
  const round = async (afterMs = 0): Promise<void> => {
    clock.advance(afterMs);
    await timers.run(0);
    await until("the round ends", () => timers.waits.length > 0);
  };
  return { schedule, round, jobs };
}
