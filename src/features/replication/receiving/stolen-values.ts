// A region learns some stolen values only from another one: those that its backup lacked, or that
// had no replica at the time of the theft. It records them as they arrive.
import { Plaintext } from "../../../base/plaintext.ts";
import type { RecordWrite } from "../../../core/machine/change-records.ts";
import { hasStoredValue } from "../../../core/secrets/owning-service.ts";
import type { ServiceDeps } from "../../../core/services/deps.ts";
import { exposedValueWrites } from "../../../core/services/exposure/exposed-values.ts";
import { keyReplacement, wasRevealed } from "../../../core/services/exposure/key-replacement.ts";
import { bytesOr, textOr } from "../../../core/storage/codecs/message-fields.ts";
import type { IncomingDocument } from "./take-document.ts";

/** Call it before the document is taken, which wipes its values. */
export function stolenValuesIn(
  services: ServiceDeps,
  { secret, message }: IncomingDocument,
): readonly RecordWrite[] {
  const { view } = services.group;
  if (!keyReplacement(view) || !hasStoredValue(secret) || !wasRevealed(view, secret)) return [];
  return (message.values ?? []).flatMap((value) => {
    const versionId = textOr(value.versionId);
    const writtenAt = value.writtenAtMs ?? secret.versions.get(versionId)?.createdAt ?? Infinity;
    using plaintext = Plaintext.take(Uint8Array.from(bytesOr(value.value)));
    return exposedValueWrites(services, { secret, versionId, plaintext, writtenAt });
  });
}
