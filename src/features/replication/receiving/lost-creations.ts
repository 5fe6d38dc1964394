// Keeps a secret that had not replicated before a failover from appearing in an environment when
// the failed region returns. That region retains the secret as an "orphan": an unreplicated write
// that has no effect unless an operator adopts it.
//
// For example, one batch in us-east-1 updates `shop/prod/DB_HOST` and creates `shop/prod/DB_PORT`.
// Then eu-west-1 takes over without having received that batch. When us-east-1 returns, its update
// is overwritten and retained as an orphan. DB_PORT conflicts with nothing, so it would replicate,
// and the environment would have the new port with the old host. The receiver therefore rejects
// DB_PORT. The sender retains it as an orphan too, and an operator can adopt both together.
//
// The receiver treats the creation of a secret as lost if all of these hold:
// 1. The secret is new here, and its sender is no longer the active region.
// 2. A standby rule matches the secret. Only the active region may create such a secret, so the
//    sender created it before it learned that another region had taken over.
// 3. The secret affects an environment that was taken from the sender by a failover. A planned
//    switchover loses no updates, so after one the secret may arrive late.
import type { RecordWrite } from "../../../core/machine/change-records.ts";
import type { StateView, QueryView } from "../../../core/machine/state-view.ts";
import {
  isMatched,
  standbyRules,
  rulesFrom,
  rulesFor,
} from "../../../core/services/authorization/replication-rules.ts";
import type { Fields } from "../../../core/storage/codecs/internal-codec.ts";
import { quotedCommand } from "../../../contract/commands/remedy.ts";
import { textOr } from "../../../core/storage/codecs/message-fields.ts";
import { putFollowUp } from "../../../core/services/follow-ups.ts";
import { activeRegion } from "../../../core/services/regions/new-secrets.ts";
import { incomingDocument, type Receiver } from "./take-document.ts";
import type { SecretRecord } from "../../../core/secrets/secret.ts";
import { PlannedRecords } from "../../../core/services/change-records.ts";
import { findReachedDefinitions } from "../../environments/api.ts";

/** A failover takes over all secrets of a folder, so the first few show whether there was one. */
const maxExamined = 20;

/**
 * The receiver treats a lost creation in one of three ways:
 * - `orphan`: The active region rejects the secret, and the sender turns it into orphans.
 * - `defer`: A region that is not active rejects the secret, and leaves the decision to the active
 *   region. The sender keeps the secret meanwhile.
 * - `exempt`: The sender cannot turn the secret into orphans, for example because it is rotated.
 *   The active region accepts it, and `holdfast doctor` reports it.
 */
export type LostCreation = "defer" | "orphan" | "exempt";

/** Decides how to treat a received secret. Returns undefined if it is to be received as usual. */
export async function judgeLostCreation(
  { view, region, from }: Pick<Receiver, "region" | "from"> & { readonly view: QueryView },
  { name, document }: Fields<"ParcelItem">,
): Promise<LostCreation | undefined> {
  const active = activeRegion(view) ?? from;
  if (!document || active === from || view.secret(textOr(name)) !== undefined) return undefined;

  const { secret, placement } = incomingDocument(document);
  const origin = placement.byRule?.origin ?? from;
  const rules = origin === region ? rulesFor(view, from) : rulesFrom(view, origin);
  if (placement.home !== from || !isMatched(standbyRules(rules), secret)) return undefined;

  // Check condition 3 above. If this region has the environment's definition, the history of that
  // secret's primary regions shows whether a failover took it from the sender.
  //
  // The definition may never have arrived here either. In that case, the sender lists the
  // environment's folders and used secrets in `lostEnvironmentParts`, and this region checks the
  // history of the secrets that it has among them. If it has none, there are no old values to mix
  // with the new ones, and the secret is received as usual.
  const definitions = await findReachedDefinitions(view, [secret.name]);
  const wasTaken = (each: SecretRecord): boolean => wasTakenByFailover(from, each, document);
  const parts = document.lostEnvironmentParts ?? [];
  const isLost = definitions.some(wasTaken) || (await hasSecretIn(view, parts, wasTaken));
  if (!isLost) return undefined;

  const isActiveHere = active === region;
  if (document.mayBeOrphaned === true) return isActiveHere ? "orphan" : "defer";
  return isActiveHere ? "exempt" : undefined;
}

/** Tests whether one of the parts has a matching secret. A part is a folder or a secret's name. */
async function hasSecretIn(
  view: QueryView,
  parts: readonly string[],
  matches: (secret: SecretRecord) => boolean,
): Promise<boolean> {
  const range = { index: "name", direction: "ascending", after: undefined } as const;
  for (const part of parts) {
    const entries = part.endsWith("/")
      ? await view.indexed({ ...range, prefix: part, limit: maxExamined })
      : [{ name: part }];
    const secrets = entries.flatMap(({ name }) => view.secret(name, "once") ?? []);
    if (secrets.some(matches)) return true;
  }
  return false;
}

/** Tests whether the region `from` last ceased to be the secret's primary through a failover. */
function wasTakenByFailover(
  from: string,
  { placement }: SecretRecord,
  { hasSwitchedOver }: Fields<"RegionDocument">,
): boolean {
  const marks = placement === undefined ? [] : [...placement.lineage, placement];
  const last = marks.findLastIndex(({ home }) => home === from);
  const sender = marks[last];
  const successor = marks[last + 1];
  if (sender === undefined || successor === undefined) return false;
  // A generation counts a secret's changes, and 0 means that the sender never wrote this secret.
  // Another region created it after taking over, and recorded the sender as its first primary. That
  // history looks the same after a switchover and after a failover, so rely on the sender's own
  // statement, `hasSwitchedOver`.
  if (sender.generation === 0) return hasSwitchedOver !== true;
  // After a switchover, `grantedBy` names the old primary. After a failover, it names the new one.
  return successor.grantedBy !== from;
}

/** Returns the writes that make `holdfast doctor` report a lost creation that was accepted. */
export function exemptionWrites(
  view: StateView,
  from: string,
  name: string,
): readonly RecordWrite[] {
  const records = new PlannedRecords(view);
  putFollowUp(records, `created:${name}`, {
    secret: name,
    message: `A failover lost the creation of ${name} in ${from}, and the secret has now joined an environment. It could not wait as an orphan, because it is rotated, leased, managed or explicitly replicated.`,
    remedy: `Delete it if you do not want it. ${quotedCommand("region orphans list")} in ${from} shows the changes that were lost with it.`,
  });
  return records.writes;
}
