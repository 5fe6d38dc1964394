// A forced deletion of an unknown name succeeds, as in AWS. After a failover, the lost region may
// have a secret of that name that was never replicated, so the deletion is kept until it returns.
import { refuseCall } from "../../../contract/errors/errors.ts";
import { isTakeoverOpen } from "../regions/new-secrets.ts";
import { rulesFrom } from "../authorization/replication-rules.ts";
import { addressedRegion } from "../authorization/evaluation.ts";
import { changeRecords } from "../change-records.ts";
import type { OperationCall } from "../operation-call.ts";
import { encodePrincipal, storedPrincipal } from "../principal-codec.ts";
import { recordTables } from "../../storage/codecs/record-tables.ts";

const { takeover: takeovers } = recordTables;
/** Listed in docs/reference/limits.md. */
const maxDeferred = 200;

/** The region that this one has taken over from, if a request for the name is meant for it. */
export function lenderOf(
  { deps: { access, group }, caller }: OperationCall,
  name: string,
): string | undefined {
  const addressed = addressedRegion(access.known, caller.principal);
  const isProtected = (region: string): boolean =>
    rulesFrom(group.view, region).some(({ prefix }) => name.startsWith(prefix));
  const regions =
    addressed === undefined ? access.known.standsInFor().filter(isProtected) : [addressed];
  return regions.find((region) => isTakeoverOpen(group.view, region));
}

/** Throws `secret_not_found` if there are too many: the caller must not believe that it is gone. */
export function deferDeletion(call: OperationCall, lender: string, name: string): Promise<void> {
  const { caller, deps } = call;
  const principal = encodePrincipal(
    storedPrincipal({ ...caller.principal, signedFor: undefined }),
    caller,
  );
  return changeRecords(call, (records) => {
    const takeover = records.get(takeovers, lender);
    const others = takeover?.deletions.filter((each) => each.name !== name) ?? [];
    if (takeover === undefined || others.length >= maxDeferred) {
      throw refuseCall("secret_not_found", {});
    }
    records.put(takeovers, lender, {
      ...takeover,
      deletions: [...others, { name, at: deps.clock.now(), principal }],
    });
  });
}
