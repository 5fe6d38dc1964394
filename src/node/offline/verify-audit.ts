// Proves audit trails: every record follows the one before it, and what the region has committed of
// them is there.
import type { IsSigned } from "../../audit/trail-signature.ts";
import { verifyTrail, type VerifiedTrail } from "../../audit/verify-trail.ts";
import type { VerifyAuditOrder } from "../../contract/local/offline-order.ts";
import { isSignedBy } from "../../crypto/curve-keys.ts";
import { OfflineRefusal, type Fact, type Report } from "./report.ts";
import { findTrails, type FoundTrail } from "./trail-files.ts";

/** Throws `OfflineRefusal` with the first thing that is wrong in each trail. */
export async function verifyAudit(order: VerifyAuditOrder): Promise<Report> {
  const { paths, heads, notAsked = "it was not asked", publicKey } = order;
  const isSigned = publicKey === undefined ? undefined : signedBy(publicKey);
  const verified: (readonly [FoundTrail, VerifiedTrail])[] = [];
  for (const trail of findTrails(paths)) {
    const own = heads?.filter(({ nodeId }) => nodeId === trail.nodeId);
    verified.push([trail, await verifyTrail({ ...trail, isSigned, ...(own && { heads: own }) })]);
  }
  const problems = verified.flatMap(([{ nodeId }, { problem }]) => {
    if (problem === undefined) return [];
    const { file, line, sentence } = problem;
    const place = file === undefined ? "" : `${file}, line ${line ?? 0}: `;
    return [`The trail of ${nodeId} is not as it was written: ${place}${sentence}`];
  });
  if (problems.length > 0) throw new OfflineRefusal(problems.join("\n"));
  const compared = heads === undefined ? `not compared: ${notAsked}` : "as committed";
  return {
    facts: [
      ["heads", "With the region", compared],
      ["publicKey", "Signed by", publicKey ?? "not looked at: the region's key is not known"],
      ...elsewhere(verified, heads),
      ...verified.flatMap(factsOf),
    ],
    lists: { trails: verified.map(listed) },
    text: "Every record is there, and as it was written.",
  };
}

function factsOf([{ nodeId, files, extent }, { records, first, signedSeq }]: readonly [
  FoundTrail,
  VerifiedTrail,
]): readonly Fact[] {
  const signed = signedSeq === 0 ? "" : `, signed up to record ${signedSeq}`;
  const begun = first === undefined || first.seq === 1 ? "" : `, none before record ${first.seq}`;
  const later = extent === "older" ? ", later files not looked at" : "";
  const counted = `${records} records in ${files.length} files`;
  return [[nodeId, nodeId, `${counted}${begun}${signed}${later}`]];
}

/** Whose trails the region knows, and nobody has named here. */
function elsewhere(
  verified: readonly (readonly [FoundTrail, VerifiedTrail])[],
  heads: VerifyAuditOrder["heads"] = [],
): readonly Fact[] {
  const looked = new Set(verified.map(([{ nodeId }]) => nodeId));
  const others = new Set(heads.map(({ nodeId }) => nodeId).filter((nodeId) => !looked.has(nodeId)));
  return others.size === 0 ? [] : [["notNamed", "Not looked at", [...others].sort().join(", ")]];
}

/** Throws `OfflineRefusal` for what is no key. */
function signedBy(publicKey: string): IsSigned {
  if (!/^[0-9a-f]{64}$/.test(publicKey)) {
    throw new OfflineRefusal(`"${publicKey}" is no public key: expected 64 hexadecimal digits`);
  }
  const key = Uint8Array.from(Buffer.from(publicKey, "hex"));
  return (message, signature) => isSignedBy(key, message, signature);
}

function listed([{ nodeId, files }, trail]: readonly [FoundTrail, VerifiedTrail]): Readonly<
  Record<string, unknown>
> {
  const { records, first, last, signedSeq } = trail;
  return {
    nodeId,
    files: files.length,
    records,
    chainId: last?.chainId,
    firstSeq: first?.seq,
    lastSeq: last?.seq,
    lastHash: last?.hash,
    signedSeq,
  };
}
