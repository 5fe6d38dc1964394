// The operations on leases, and their metrics.
import { secretNameIn } from "../../base/arn.ts";
import { utf8 } from "../../base/bytes.ts";
import { nameVisibleTo } from "../../core/services/listing/visible-secrets.ts";
import { epochMs } from "../../base/ids.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import type { RequestOf, ResponseOf, OperationOf } from "../../contract/operations.ts";
import type { Metric } from "../../core/observability/node-metrics.ts";
import { homeRegionOf, isReplica } from "../../core/secrets/placement.ts";
import type { SecretRecord } from "../../core/secrets/secret.ts";
import { parseWho } from "../../core/services/prediction/who.ts";
import { expiryIn, holderText, stemOf } from "./lease-names.ts";
import type { Handler, OperationCall, HandlersFor } from "../../core/services/operation-call.ts";
import { openPosition, sealPosition } from "../../core/services/page-token.ts";
import { decodePrincipal } from "../../core/services/principal-codec.ts";
import { findSecret } from "../../core/services/secrets/find-secret.ts";
import { currentPeriod, definitionOf } from "./lease-definition.ts";
import { readRecord } from "../../core/storage/codecs/record-table.ts";
import { createLeasedSecret, updateLeasedSecret } from "./define-leases.ts";
import { isHeldBy } from "./holders.ts";
import type { Leases, Selection } from "./leases.ts";
import { accessOf } from "./review-holders.ts";
import { leaseTables } from "./tables.ts";
import { invalid } from "../../contract/errors/invalid.ts";

const { lease: live, leaseRevocation: revocations, leaseStatus: statuses } = leaseTables;
const limit = 500;

export function leaseHandlers(leases: Leases): HandlersFor<OperationOf<"Leases"> | "IssueLease"> {
  return {
    CreateLeasedSecret: createLeasedSecret(leases),
    UpdateLeasedSecret: updateLeasedSecret(leases),
    ListLeases: async (call, request) => {
      const secret = findSecret(call, request.secretId);
      // Throws for an ordinary secret.
      currentPeriod(secret);
      const gap = await leases.gapInRecords(call.caller, secret);
      return { ...(await listLeases(call, request)), gap };
    },
    RevokeLeases: revokeLeases(leases),
    IssueLease: leases.serveIssue.bind(leases),
  };
}

const listLeases: Handler<"ListLeases"> = async (call, { secretId, nextToken }) => {
  const { view } = call.deps.group;
  const secret = findSecret(call, secretId);
  const { hash } = currentPeriod(secret);
  const { masterarn, creator, revoked: _, ...terms } = definitionOf(call.deps, secret);
  const superuser = nameVisibleTo(call)(secretNameIn(masterarn)) ? masterarn : undefined;
  const { problem, isStuck, warnings } = readRecord(view, statuses, hash) ?? {};
  const listing = { operation: "ListLeases", query: hash } as const;
  const cursors = (openPosition(call, listing, nextToken) ?? []) as readonly string[];
  const pages = await Promise.all(
    [live, revocations].map(({ name: table }, at) =>
      view.records({ table, prefix: `hf_${hash}`, after: cursors[at], limit }),
    ),
  );
  const [held = [], revoked = []] = pages;
  const leases = [
    ...held.map(({ content }) => {
      const lease = live.decode(content);
      const state = lease.state === "exposed" ? "revoking" : lease.state;
      const hasLostAccess = !accessOf(call.deps, secret, lease).mayRead || undefined;
      return { leaseId: lease.username, holder: holderText(lease), state, hasLostAccess };
    }),
    ...revoked.flatMap(({ id: leaseId, content }) => {
      const { error = isStuck ? problem : undefined, ...holder } = revocations.decode(content);
      if (holder.isDropped === true) return [];
      return {
        leaseId,
        holder: holderText(holder),
        error,
        state: error === undefined ? "revoking" : "stuck",
      };
    }),
  ];
  // No ID sorts after a tilde.
  const next = pages.map((page) => page[limit - 1]?.id ?? "~");
  return {
    settings: { ...terms, superuser, createdBy: decodePrincipal(utf8(creator)).arn },
    leases: leases.map((each) => ({ ...each, expiresDate: epochMs(expiryIn(each.leaseId)) })),
    nextToken: next.every((id) => id === "~") ? undefined : sealPosition(call, listing, next),
    problem: isReplica(secret)
      ? `Only the primary region, ${homeRegionOf(secret)}, has the logins.`
      : problem,
    warnings,
  };
};

function revokeLeases(leases: Leases): Handler<"RevokeLeases"> {
  return async (call, request) => {
    const secret = findSecret(call, request.secretId);
    // Throws for an ordinary secret.
    currentPeriod(secret);
    if (isReplica(secret)) throw refuseCall("replica_read_only", {});
    if (request.forget === true) {
      if (secret.deletion === undefined || (request.leaseId ?? request.who) !== undefined) {
        throw invalid("forget", "be used for a whole secret that is scheduled for deletion");
      }
      const forgotten = await leases.forget(call.caller, secret);
      return { ...forgotten, revoked: forgotten.revoked.length };
    }
    return await revokeSelected(leases, call, secret, request);
  };
}

async function revokeSelected(
  leases: Leases,
  call: OperationCall,
  secret: SecretRecord,
  request: RequestOf<"RevokeLeases">,
): Promise<ResponseOf<"RevokeLeases">> {
  const { leaseId, who } = request;
  const isKnown = leaseId === undefined || readRecord(call.deps.group.view, revocations, leaseId);
  const selection = selectionOf(call, currentPeriod(secret).hash, request);
  const result = await leases.revoke(call.caller, secret, selection);
  if (!isKnown && result.revoked.length === 0 && result.problem === undefined) {
    throw refuseCall("lease_not_found", {});
  }
  const isUnknown = who !== undefined && !isRecorded(call, who);
  return { ...result, revoked: result.revoked.length, ...(isUnknown && { isUnknown }) };
}

function isRecorded(call: OperationCall, who: string): boolean {
  const { holder, person } = parseWho(call, who);
  return person
    ? person.persons.length > 0
    : call.deps.access.known.principal(holder) !== undefined;
}

function selectionOf(
  call: OperationCall,
  hash: string,
  { leaseId, who }: RequestOf<"RevokeLeases">,
): Selection {
  if (leaseId?.startsWith(`hf_${hash}`) === false) throw refuseCall("lease_not_found", {});
  const holder = who === undefined ? undefined : parseWho(call, who);
  return {
    matches: (lease) =>
      (leaseId ?? lease.username) === lease.username &&
      (holder === undefined || isHeldBy(holder, lease)),
    prefix: leaseId && stemOf(leaseId),
    sweep: leaseId === undefined,
  };
}

export function leaseMetrics(leases: Leases): readonly Metric[] {
  const rows = [
    ["active", "gauge", "Leased logins at the last sweep. Zero except on the leader."],
    ["pending", "gauge", "Revoked logins that a database still has. Zero except on the leader."],
    ["issued", "counter", "Leased logins that this node has created."],
    ["dropped", "counter", "Leased logins that this node has dropped."],
  ] as const;
  return rows.map(([field, kind, help]) => ({
    name: `holdfast_leases_${field}${kind === "counter" ? "_total" : ""}`,
    help,
    kind,
    labels: [],
    read: () => {
      const isShown =
        kind === "counter" || leases.deps.services.group.leadership().kind === "leader";
      const counts = (isShown ? leases.workers : []).map(({ issuer, revoker }) =>
        field === "issued" ? issuer.issued : revoker.counts[field],
      );
      return [[{}, counts.reduce((sum, each) => sum + each, 0)]];
    },
  }));
}
