// Streams of the changes of secrets.
import { type WatchLimits, WatchService } from "./watch-secrets.ts";
import { type RequirementTable, toList } from "../../core/services/requirements.ts";
import { defineFeature, type NodeParts } from "../../core/feature/feature.ts";

interface Settings {
  readonly watch: Omit<WatchLimits, "queueBytes"> & { readonly queueKiB: number };
}

const requirements: RequirementTable<"Watch"> = { Watch: (scope) => [toList(scope)] };

export const watch = defineFeature({
  name: "watch",
  dependents: {},
  requirements,
  start({ configuration, raft, services, clock, later, onJobError }: NodeParts<Settings>) {
    const { queueKiB, ...limits } = configuration.watch;
    const watches = new WatchService({
      group: raft,
      home: configuration,
      keys: services.keys,
      authorize: services.authorize,
      clock,
      limits: { ...limits, queueBytes: queueKiB * 1024 },
      later,
      onBroken: (error) => {
        onJobError(error, "watch");
      },
    });
    return {
      streams: { Watch: watches.watch.bind(watches) },
      beforeStop: watches.close.bind(watches),
    };
  },
});
