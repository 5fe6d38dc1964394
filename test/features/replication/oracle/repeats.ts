// A primary region repeats a lost deletion, and a lost change of a policy as far as that takes
// access away. The run without disasters makes the same changes at the same time.
import { historyOf } from "../../../../src/core/machine/history-records.ts";
import { isByNode } from "../../../../src/core/secrets/history-entry.ts";
import type { RegionInProcess } from "../region-in-process.ts";
import type { Entry } from "./script.ts";
import { secretNames, type Step } from "./workload.ts";

export type Repeat = Extract<Entry, { kind: "step" }>;

export function repeatsIn({ group: { view } }: RegionInProcess, since: number): Repeat[] {
  return secretNames.flatMap((secretId) => {
    const secret = view.secret(secretId);
    const resourcePolicy = view.resourcePolicy(secretId);
    const entries = secret ? historyOf(view, secret).entries : [];
    return entries
      .filter((entry) => entry.at >= since && isByNode(entry))
      .filter(({ changes }) => changes.includes("policy") || changes.includes("deleted"))
      .map(({ at, changes }) => {
        const { scheduledFor = 0, requestedAt = 0 } = secret?.deletion ?? {};
        const recoveryWindowInDays = (scheduledFor - requestedAt) / 86_400_000;
        const step: Step = {
          text: `repeated for ${secretId}: ${changes.join(", ")}`,
          changes: [`secret ${secretId}`],
          async run({ client }) {
            if (changes.includes("policy")) {
              await (resourcePolicy === undefined
                ? client.deleteResourcePolicy({ secretId })
                : client.putResourcePolicy({ secretId, resourcePolicy }));
            }
            if (changes.includes("deleted")) {
              await client.deleteSecret({ secretId, recoveryWindowInDays });
            }
          },
        };
        return { kind: "step", at, step, state: undefined, via: "cli", lags: true };
      });
  });
}
