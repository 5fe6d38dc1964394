// Verifies audit trails: each record is chained to the previous one, and the chain heads that the
// region has committed are present.
import { resolve } from "node:path";
import { firstLink } from "../../core/audit/chain.ts";
import type { AuditHeadDetail, VerifyAuditOrder } from "../../contract/local/offline-order.ts";
import { showProgress } from "../../base/progress.ts";
import { printErr } from "../../base/terminal.ts";
import { OfflineRefusal, type Report, type Fact } from "./report.ts";
import type { IsSigned } from "../../core/audit/trail-signature.ts";
import { verifyTrail, type VerifiedTrail } from "../../core/audit/verify-trail.ts";
import { isSignedBy } from "../../core/crypto/curve-keys.ts";
import { findTrailsAndArchives, type FoundTrail } from "./audit-tools.ts";

/** Throws `OfflineRefusal` with the first problem in each trail. */
export async function verifyAudit(order: VerifyAuditOrder): Promise<Report> {
  const { heads, notAsked = "it was not contacted", publicKey } = order;
  const isSigned = publicKey === undefined ? undefined : signedBy(publicKey);
  const verified: (readonly [FoundTrail, VerifiedTrail])[] = [];
  const trails = await findTrailsAndArchives(order);
  requireOneKey(trails, order);
  using progress = showProgress("Verifying logs", trails.length);
  for (const trail of trails) {
    progress.update(verified.length);
    const own = await headsOf(trail, heads);
    const result = await verifyTrail({ ...trail, isSigned, ...(own && { heads: own }) });
    verified.push([trail, await orUnderFormerKey(trail, result, order)]);
  }
  const problems = verified.flatMap(([{ nodeId }, { problem }]) => {
    if (problem === undefined) return [];
    const { file, line, sentence } = problem;
    const place = file === undefined ? "" : `${file}, line ${line ?? 0}: `;
    const isForeign = heads?.every((each) => each.nodeId !== nodeId);
    const advice = isForeign
      ? ". This region knows no such node: verify another region's log there"
      : "";
    return [`The trail of ${nodeId} failed verification: ${place}${sentence}${advice}`];
  });
  const verdict = { findings: problems.length, gaps: gapsOf(verified, order) };
  if (problems.length > 0) {
    throw new OfflineRefusal(problems.join("\n"), { report: { facts: [], verdict } });
  }
  const compared = heads === undefined ? `not compared: ${notAsked}` : "as committed";
  return {
    facts: [
      ["heads", "Committed heads", compared],
      ["publicKey", "Signed by", publicKey ?? "not looked at: the region's key is not known"],
      ...[elsewhere(verified, heads).join(", ")]
        .filter(Boolean)
        .map((names): Fact => ["notNamed", "Not checked", names]),
      ...verified.flatMap((each) => detailsOf(each, heads)),
    ],
    lists: { trails: verified.map(listed) },
    verdict,
    isFailure: verdict.gaps.length > 0,
  };
}

/** A node that was restored under its former ID has several chains, of which a log is one. */
async function headsOf(
  { nodeId, chainId, files: [first] }: FoundTrail,
  heads: VerifyAuditOrder["heads"],
): Promise<VerifyAuditOrder["heads"]> {
  const chain = chainId ?? (first && firstLink(Buffer.from(await first.read()))?.chainId);
  const ofNode = heads?.filter((each) => each.nodeId === nodeId);
  const ofChain = ofNode?.filter((each) => each.chainId === chain);
  return ofChain?.length ? ofChain : ofNode;
}

/** The logs of nodes that the paths do not name are no gap, except in a whole region's archive. */
function gapsOf(
  verified: readonly (readonly [FoundTrail, VerifiedTrail])[],
  { heads, publicKey, paths, holdNotice, formerKeys = [] }: VerifyAuditOrder,
): readonly string[] {
  const hasEnd = verified.some(([{ extent }]) => extent === "whole" || extent === "part");
  const isUnsigned = verified.some(([, { signedSeq }]) => signedSeq === 0);
  const isWholeArchive = verified.every(
    ([{ chainId, nodeId }]) =>
      chainId !== undefined &&
      !paths.some((path) => resolve(path).split("/").slice(-2).includes(nodeId)),
  );
  const absent = absentHeads(
    verified,
    heads,
    formerKeys.flatMap((each) => each.heads ?? []),
  ).filter(
    ({ nodeId }) =>
      isWholeArchive ||
      verified.some(([each]) => each.nodeId === nodeId && each.extent === "whole"),
  );
  return [
    heads === undefined &&
      (hasEnd || publicKey === undefined || isUnsigned) &&
      "Without the region's heads, a log that was cut short or rewritten cannot be told from a whole one. Ask the region with holdfast:ListAuditHeads, or use --heads.",
    verified.every(([, { records }]) => records === 0) && "No record was read.",
    ...absent.map(
      ({ chainId, seq }) =>
        `The region committed ${seq} records of the chain ${chainId}, and they are not all here. They were deleted, or lost with a disk: add their directory or the archive.`,
    ),
    holdNotice,
  ].filter((gap) => typeof gap === "string");
}

/** The heads that no log reaches. The archive of a chain that still grows is always behind. */
function absentHeads(
  verified: readonly (readonly [FoundTrail, VerifiedTrail])[],
  current: readonly AuditHeadDetail[] = [],
  former: readonly AuditHeadDetail[] = [],
): readonly AuditHeadDetail[] {
  const hasEnded = ({ nodeId, notedAt = 0 }: AuditHeadDetail): boolean =>
    current.some((each) => each.nodeId === nodeId && (each.notedAt ?? 0) > notedAt);
  return [...current, ...former].filter((head) => {
    const seq = former.includes(head) || hasEnded(head) ? head.seq : 0;
    return !verified.some(
      ([{ extent }, { last }]) =>
        last?.chainId === head.chainId && (last.seq >= seq || extent === "part"),
    );
  });
}

/** A replaced key counts only for a chain that the region had committed under it. */
async function orUnderFormerKey(
  trail: FoundTrail,
  result: VerifiedTrail,
  { formerKeys = [] }: VerifyAuditOrder,
): Promise<VerifiedTrail> {
  for (const { publicKey = "", heads: all = [] } of formerKeys) {
    const heads = all.filter(({ chainId }) => chainId === result.first?.chainId);
    if (heads[0] === undefined) continue;
    printErr(
      `Warning: this trail of ${trail.nodeId} is signed by the replaced key ${publicKey}. A holder of that key could have rewritten it after record ${heads[0].seq}.\n`,
    );
    return verifyTrail({ ...trail, heads, isSigned: signedBy(publicKey) });
  }
  return result;
}

function requireOneKey(trails: readonly FoundTrail[], { publicKey }: VerifyAuditOrder): void {
  const regions = new Set(trails.flatMap(({ region }) => region ?? []));
  if (regions.size <= 1 || publicKey === undefined) return;
  throw new OfflineRefusal(
    `The archive holds ${[...regions].join(", ")}, and each region has its own signing key. ` +
      "Verify one at a time: name its folder, audit-archive/REGION",
  );
}

function detailsOf(
  [{ nodeId, chainId, files, extent }, { records, first, last, signedSeq }]: readonly [
    FoundTrail,
    VerifiedTrail,
  ],
  heads: VerifyAuditOrder["heads"],
): readonly Fact[] {
  const signed = signedSeq === 0 ? "" : `, signed up to record ${signedSeq}`;
  const begun = first === undefined || first.seq === 1 ? "" : `, none before record ${first.seq}`;
  const unchecked = extent === "older" ? ", later files not checked" : "";
  const later = chainId === undefined ? unchecked : notArchived(last, heads);
  const name = chainId ?? nodeId;
  const counted = `${records} records in ${files.length} files`;
  return [[name, name, `${counted}${begun}${signed}${later}`]];
}

function notArchived(last: VerifiedTrail["last"], heads: VerifyAuditOrder["heads"] = []): string {
  const committed = heads.find(({ chainId }) => chainId === last?.chainId)?.seq ?? 0;
  const count = committed - (last?.seq ?? 0);
  return count > 0 ? `, ${count} later records are not in the archive` : "";
}

/** Lists the nodes that have a committed chain head but no trail in the given paths. */
function elsewhere(
  verified: readonly (readonly [FoundTrail, VerifiedTrail])[],
  heads: VerifyAuditOrder["heads"] = [],
): readonly string[] {
  const looked = new Set(verified.map(([{ nodeId, chainId }]) => chainId ?? nodeId));
  const nodes = new Set(verified.map(([{ nodeId }]) => nodeId));
  // An archive can hold one chain of a node and lack another.
  const others = new Set(
    heads
      .filter(({ nodeId, chainId }) => !looked.has(nodeId) && !looked.has(chainId))
      .map(({ nodeId, chainId }) => (nodes.has(nodeId) ? chainId : nodeId)),
  );
  return [...others].sort();
}

/** Throws `OfflineRefusal` for a malformed public key. */
function signedBy(publicKey: string): IsSigned {
  if (!/^[0-9a-f]{64}$/.test(publicKey)) {
    throw new OfflineRefusal(`"${publicKey}" is not a public key: expected 64 hexadecimal digits`);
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
