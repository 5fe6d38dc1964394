// A simulated read behind the production audit gate, which may record it before its barrier.
import { AuditGate } from "../../src/core/api/audit-gate.ts";
import type { AuditEvent } from "../../src/core/audit/audit-event.ts";
import { epochMs } from "../../src/base/ids.ts";
import { isReadPredictable } from "../../src/core/consensus/runtime/read-rounds.ts";
import { refuseCall } from "../../src/contract/errors/errors.ts";
import type { SecretRecord } from "../../src/core/secrets/secret.ts";
import type { SimNode } from "./node-machine.ts";
import { must } from "./node-world.ts";

const account = "000000000000";
const principal = { arn: `arn:aws:iam::${account}:user/app`, account, kind: "user" } as const;
const notFound = refuseCall("secret_not_found", {});

function currentOf(secret: SecretRecord | undefined) {
  const versionId = secret?.labels.get("AWSCURRENT");
  return secret && versionId !== undefined ? { arn: secret.arn, versionId } : undefined;
}

/** Its log takes no time and no randomness, so it does not change what a seed does. */
export class AuditedRead {
  readonly #events: AuditEvent[] = [];
  readonly #record;

  constructor({ running }: SimNode, name: string) {
    const record = (...events: readonly AuditEvent[]) => void this.#events.push(...events);
    const gate = new AuditGate({
      region: "us-east-1",
      account,
      clock: { now: () => epochMs(0), monotonicMs: () => 0 },
      entropy: { uuid: () => String(this.#events.length) },
      trail: {
        isWritable: true,
        record,
        recordFirst: async (...events) => {
          record(...events);
        },
        miss: record,
      },
    });
    const caller = { principal, requestId: "", deadlineMs: Infinity };
    this.#record = gate.begin("GetSecretValue", caller, { secretId: name });
    if (running === undefined || !isReadPredictable(running.driver)) return;
    this.#record.anticipate(() => currentOf(running.store.state.secret(name, "once")));
  }

  /** `secret` is what the read found behind its barrier. */
  end(secret: SecretRecord | undefined, error: unknown = notFound): void {
    const served = currentOf(secret);
    void (served ? this.#record.succeeded(served) : this.#record.failed(error));
    const superseded = this.#events.map((each) => each.additionalEventData?.["supersedes"]);
    const standing = this.#events.filter(({ eventID }) => !superseded.includes(eventID));
    must(standing.length === 1, "21: a read has more or less than one audit record in force");
    const recorded = standing[0]?.additionalEventData?.["versionId"];
    must(recorded === served?.versionId, "21: the audit record names another version");
  }
}
