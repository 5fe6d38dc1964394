// Stores another region's orphan as a new version of a secret whose primary is this region. The
// sender's authorization is trusted: it has a replica, so it could fail over and write the value.
import { arnSuffix } from "../../../base/arn.ts";
import { describeRefusal, refuseCall, RefusedError } from "../../../contract/errors/errors.ts";
import { Plaintext } from "../../../base/plaintext.ts";
import { isHolder } from "../../../core/secrets/placement.ts";
import { planUntilApplied } from "../../../core/services/change-records.ts";
import { keySearch } from "../../../core/services/keys/find-key.ts";
import { materialThatSeals } from "../../../core/services/keys/key-material-of.ts";
import { propose, type OperationCall } from "../../../core/services/operation-call.ts";
import { requireKeyring, writeOptionsIn } from "../../../core/services/deps.ts";
import { sealVersion } from "../../../core/services/secrets/request-value.ts";
import {
  exposedValueWrites,
  recordExposed,
} from "../../../core/services/exposure/exposed-values.ts";
import { counterOf, present, type Fields } from "../../../core/storage/codecs/internal-codec.ts";
import { bytesOr, textOr } from "../../../core/storage/codecs/message-fields.ts";
import { outcomes, type ItemAnswer } from "../region-wire.ts";
import { kindFrom } from "./take-document.ts";
import type { RequestSubject } from "../../../core/services/authorization/caller.ts";

/** Idempotent. Throws `MalformedBytesError`. */
export async function takeAdoption(
  call: Pick<OperationCall, "deps" | "caller">,
  from: string,
  adoption: Fields<"Adoption">,
): Promise<ItemAnswer> {
  const { name, suffix, family, label, value: received, writtenAtMs } = adoption;
  const { group, keys, limits, trail } = call.deps;
  const deps = {
    ...call.deps,
    operation: "AdoptOrphan" as const,
    writeOptions: writeOptionsIn(adoption),
  };
  const subject: RequestSubject = {};
  const { versionId, kind, value } = present(received, "the value of an orphan");
  using plaintext = Plaintext.take(bytesOr(value));
  const adopt = async () => {
    const secret = group.view.secret(textOr(name));
    const isShared = secret?.placement?.family === family && secret && isHolder(secret, from);
    if (!isShared || arnSuffix(secret.arn) !== suffix) throw refuseCall("secret_not_found", {});
    const keyring = requireKeyring(keys);
    const target = { name: secret.name, arn: secret.arn };
    const under = materialThatSeals(keySearch(call.deps), keyring, secret.kmsKeyId);
    const home = { ...target, versionId: textOr(versionId), under };
    const writtenAt = counterOf(writtenAtMs, "the time of an orphan");
    await recordExposed(
      call,
      exposedValueWrites(call.deps, { ...home, secret, plaintext, writtenAt }),
    );
    return propose(
      { deps, caller: { ...call.caller, subject } },
      {
        kind: "put_secret_value",
        ...target,
        version: sealVersion(keyring, home, { kind: kindFrom(kind), plaintext }),
        stages: typeof label === "string" ? [label] : undefined,
        limits: limits.secret,
      },
    );
  };
  try {
    const { arn } = await planUntilApplied(call, adopt);
    trail.record("ReceiveSecret", {
      SecretId: arn,
      region: from,
      home: deps.identity.region,
      ...subject.protection,
    });
    return { outcome: outcomes.ITEM_OUTCOME_DONE };
  } catch (error) {
    if (!(error instanceof RefusedError)) throw error;
    return { outcome: outcomes.ITEM_OUTCOME_FAILED, reason: describeRefusal(error.refusal) };
  }
}
