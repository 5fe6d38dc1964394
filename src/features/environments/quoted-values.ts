// An effect or an error can reveal part of a value, such as a JSON key or a reference. The audit
// log records each such value as read.
import type { Link } from "./resolution.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { unmintedArn } from "../../base/arn.ts";

export type Quoted = Pick<Link, "name" | "versionId" | "isOpen">;

/** Says who wrote a batch's values. It is "proposer" if the caller only reviews or adopts them. */
export type Author = "caller" | "proposer";

/**
 * Reports the quoted values to the call pipeline, which audits them before it responds. A new value
 * that the caller has sent in this batch is left out, because the caller already knows it.
 */
export function recordQuoted(
  { deps, caller: { subject } }: OperationCall,
  quoted: readonly Quoted[],
  author: Author,
): void {
  // Each `Link` stands for one quoted secret or JSON key, and `isOpen` says that it was decrypted.
  // If its version is unknown, the read is reported with an empty version ID.
  const reads = quoted.flatMap(({ name, versionId = "", isOpen }) => {
    const stored = deps.group.view.secret(name);
    if (!isOpen) return [];
    const isCallersOwn = author === "caller" && !stored?.versions.has(versionId);
    if (isCallersOwn) return [];
    return { arn: stored?.arn ?? unmintedArn(deps.identity, name), versionId };
  });
  if (subject === undefined || reads.length === 0) return;
  const all = [...(subject.reads ?? []), ...reads];
  const distinct = new Map(all.map((each) => [`${each.arn} ${each.versionId}`, each]));
  subject.reads = [...distinct.values()];
}
