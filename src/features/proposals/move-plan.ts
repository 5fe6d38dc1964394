// The proposals that a planned move between regions would cancel.
import type { SecretRecord } from "../../core/secrets/secret.ts";
import { contentsOf } from "../../core/services/all-records.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { outcomeOf } from "./records.ts";
import { maySee } from "./requirements.ts";
import { proposalTables } from "./tables.ts";

interface Move {
  readonly movesIdentities: boolean;
  readonly moves: (secret: SecretRecord) => boolean;
}

const maxNamed = 100;

/** Each one's ID, and its folder if the caller may see the proposal. */
export async function cancelledBy(call: OperationCall, move: Move): Promise<readonly string[]> {
  const { group, clock } = call.deps;
  const found: string[] = [];
  for await (const [proposal, id] of contentsOf(group.view, proposalTables.proposal)) {
    if (outcomeOf(group.view, proposal, clock.now()).status !== "pending") continue;
    const isCancelled =
      (move.movesIdentities && proposal.epochs?.active !== 0) ||
      proposal.targets.flatMap(({ name }) => group.view.secret(name) ?? []).some(move.moves);
    if (isCancelled) found.push(maySee(call, proposal) ? `${id} for ${proposal.folder}` : id);
  }
  const more = found.splice(maxNamed).length;
  return more === 0 ? found : [...found, `and ${more} more`];
}
