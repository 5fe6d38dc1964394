// CreateProposal. No response or error depends on a value that the caller may not read.
import { hasSameBytes, hex, utf8 } from "../../base/bytes.ts";
import { Plaintext } from "../../base/plaintext.ts";
import { isSameSecret } from "../../base/same-secret.ts";
import { encodeRequest } from "../../contract/codec.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import type { RequestOf } from "../../contract/operations.ts";
import { digestOf } from "../../core/crypto/digest.ts";
import { sessionsEndedOf } from "../../core/services/authorization/effective-policies.ts";
import { changeRecords, PlannedRecords } from "../../core/services/change-records.ts";
import { requireToken, type AuthorizedCall } from "../../core/services/operation-call.ts";
import { encodePrincipal, storedPrincipal } from "../../core/services/principal-codec.ts";
import { activeRegion } from "../../core/services/regions/new-secrets.ts";
import { recordsIn, type RecordReader } from "../../core/storage/codecs/record-table.ts";
import type { ProposalReceipt, StoredProposal } from "../../generated/record-types.ts";
import { environmentAround, requireProposable, targetOf } from "./batch.ts";
import { epochsOf } from "./cancellation.ts";
import { checkEnvironments, planAsProposer, effectOfProposal } from "./planning.ts";
import { closeIfStale, environmentPin, idAt, proposalLimits } from "./records.ts";
import { stepOf } from "./requirements.ts";
import { proposalTables as tables } from "./tables.ts";
import { invalid } from "../../contract/errors/invalid.ts";

/** Undefined for a dry run. */
export async function createProposal(
  call: AuthorizedCall,
  request: RequestOf<"CreateProposal">,
): Promise<StoredProposal | undefined> {
  const { folder, reason = "", changes = [], plainEnvironments, dryRun = false } = request;
  const { view } = call.deps.group;
  const token = requireToken(request.clientRequestToken);
  if (changes.length === 0) throw refuseCall("invalid_change", { reason: "It has no change." });
  if (!dryRun && reason.trim() === "") throw invalid("reason", "not be blank");
  const author = digestOf(stepOf(call).person).slice(0, 32);
  const batch = { changes, plainEnvironments };
  using json = Plaintext.take(encodeRequest("ChangeSecrets", batch));
  // No secret has the empty name.
  const home = { name: "", versionId: digestOf(`${folder} ${reason}`), kind: "binary" } as const;
  const digest = call.keyring.fingerprint(home, json);
  const repeated = (records: RecordReader): StoredProposal | undefined => {
    const { receipts = [] } = records.get(tables.proposalAuthor, author) ?? {};
    const receipt = dryRun
      ? undefined
      : receipts.find((each) => isSameSecret(utf8(each.token), utf8(token)));
    if (receipt === undefined) return undefined;
    if (!hasSameBytes(receipt.digest, digest)) throw refuseCall("batch_token_in_use", {});
    return records.get(tables.proposal, receipt.id);
  };
  const first = repeated(recordsIn(view));
  if (first !== undefined) return first;

  for (const change of changes) requireProposable(call, folder, change);
  const [proposal, active] = [newProposal(call, request), activeRegion(view)];
  const planned = await planAsProposer(call, proposal, batch);
  await checkEnvironments(call, { ...batch, folder }, planned, "skip");
  if (dryRun) {
    receiptsWithRoom(call, new PlannedRecords(call.deps.group.view), author);
    return undefined;
  }
  return await changeRecords(call, (records) => {
    const concurrent = repeated(records);
    if (concurrent !== undefined) return concurrent;
    if (activeRegion(call.deps.group.view) !== active) throw refuseCall("records_changed", {});
    const { id } = proposal;
    const receipt = { id, token, digest, at: call.deps.clock.now() };
    const receipts = [...receiptsWithRoom(call, records, author), receipt];
    records.put(tables.proposalAuthor, author, { receipts });
    records.put(tables.proposalBatch, id, { sealed: call.keyring.sealField("proposal", id, json) });
    records.put(tables.proposal, id, proposal);
    return proposal;
  });
}

/** Call it after the request's dry run has passed. */
export function proposedEffect(
  call: AuthorizedCall,
  request: RequestOf<"CreateProposal">,
): ReturnType<typeof effectOfProposal> {
  const batch = { ...request, changes: request.changes ?? [] };
  return effectOfProposal(call, newProposal(call, request), batch, { unreadable: "skip" });
}

function newProposal(
  call: AuthorizedCall,
  { folder, reason = "", changes = [] }: RequestOf<"CreateProposal">,
): StoredProposal {
  const { entropy, access, group } = call.deps;
  const home = environmentAround(call, folder);
  const [proposed, principal] = [stepOf(call), storedPrincipal(call.caller.principal)];
  return {
    id: `${idAt(proposed.at)}-${hex(entropy.bytes(4))}`,
    folder,
    reason,
    status: "pending",
    proposed,
    expiresAt: proposed.at + proposalLimits.pendingMs,
    targets: changes.map((change) => targetOf(call, change)),
    epochs: epochsOf(call.deps.group.view, call.deps.identity.region, changes),
    environment: home ? environmentPin(group.view, home) : undefined,
    versionId: entropy.uuid(),
    proposer: encodePrincipal(principal, call.caller),
    sessionsEnded: sessionsEndedOf(principal, access.known),
  };
}

/** Closes the author's outdated and expired proposals. Throws `too_many_proposals`. */
function receiptsWithRoom(
  { deps: { group, clock } }: AuthorizedCall,
  records: PlannedRecords,
  author: string,
): readonly ProposalReceipt[] {
  const { receipts = [] } = records.get(tables.proposalAuthor, author) ?? {};
  const now = clock.now();
  const pending = receipts.filter(
    ({ id }) => closeIfStale(group.view, records, id, now) === "pending",
  );
  const weekly = receipts.filter(({ at }) => at + proposalLimits.pendingMs > now);
  for (const what of ["pending", "weekly"] as const) {
    const limit = proposalLimits[what];
    if ({ pending, weekly }[what].length >= limit) {
      throw refuseCall("too_many_proposals", { what, limit });
    }
  }
  return weekly;
}
