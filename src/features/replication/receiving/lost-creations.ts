// An environment changes as a whole. A failover loses its unreplicated updates, so a creation or a
// deletion that was lost with them must not arrive alone when their region returns.
import type { RecordWrite } from "../../../core/machine/change-records.ts";
import type { StateView, QueryView } from "../../../core/machine/state-view.ts";
import {
  isMatched,
  standbyRules,
  rulesFrom,
  rulesFor,
} from "../../../core/services/authorization/protection-rules.ts";
import type { Fields } from "../../../core/storage/codecs/internal-codec.ts";
import { quotedCommand } from "../../../contract/commands/remedy.ts";
import { textOr } from "../../../core/storage/codecs/message-fields.ts";
import { putFollowUp } from "../../../core/services/follow-ups.ts";
import { activeRegion } from "../../../core/services/regions/new-secrets.ts";
import { incomingDocument, type Receiver } from "./take-document.ts";
import type { SecretRecord } from "../../../core/secrets/secret.ts";
import { PlannedRecords } from "../../../core/services/change-records.ts";
import { definitionsReached } from "../../environments/api.ts";

/** A failover takes over all secrets of a folder, so the first few show whether there was one. */
const maxExamined = 20;

export type LostCreation = "defer" | "orphan" | "exempt";

/**
 * Returns undefined unless a failover lost the creation of the item's secret. Under a standby rule
 * only the active region creates secrets, so the sender created it before it knew of a move. The
 * lineage of a definition shows whether that move was a failover. If the definition was lost too,
 * the lineage of the environment's other secrets shows it. An environment of which this region has
 * no secret at all has lost no update, and arrives whole.
 */
export async function lostCreation(
  { view, region, from }: Pick<Receiver, "region" | "from"> & { readonly view: QueryView },
  { name, document }: Fields<"ParcelItem">,
): Promise<LostCreation | undefined> {
  const active = activeRegion(view) ?? from;
  if (!document || active === from || view.secret(textOr(name)) !== undefined) return undefined;
  const { secret, placement } = incomingDocument(document);
  const origin = placement.protection?.origin ?? from;
  const rules = origin === region ? rulesFor(view, from) : rulesFrom(view, origin);
  if (placement.home !== from || !isMatched(standbyRules(rules), secret)) return undefined;
  const definitions = await definitionsReached(view, [secret.name]);
  const wasTaken = (each: SecretRecord): boolean => wasTakenFrom(from, each, document);
  const parts = document.lostEnvironmentParts ?? [];
  if (!definitions.some(wasTaken) && !(await hasSecretIn(view, parts, wasTaken))) return undefined;
  if (document.mayBeOrphaned === true) return active === region ? "orphan" : "defer";
  return active === region ? "exempt" : undefined;
}

/** Each part is a folder or the name of one secret. */
async function hasSecretIn(
  view: QueryView,
  parts: readonly string[],
  isMeant: (secret: SecretRecord) => boolean,
): Promise<boolean> {
  const range = { index: "name", direction: "ascending", after: undefined } as const;
  for (const part of parts) {
    const entries = part.endsWith("/")
      ? await view.indexed({ ...range, prefix: part, limit: maxExamined })
      : [{ name: part }];
    if (entries.flatMap(({ name }) => view.secret(name, "once") ?? []).some(isMeant)) return true;
  }
  return false;
}

function wasTakenFrom(
  from: string,
  { placement }: SecretRecord,
  { hasSwitchedOver }: Fields<"RegionDocument">,
): boolean {
  const marks = placement === undefined ? [] : [...placement.lineage, placement];
  const last = marks.findLastIndex(({ home }) => home === from);
  const [own, next] = [marks[last], marks[last + 1]];
  if (own === undefined || next === undefined) return false;
  // A definition that was created during the takeover has generation 0 there, and never moved.
  return own.generation === 0 ? hasSwitchedOver !== true : next.grantedBy !== from;
}

/** Makes `doctor` name a lost creation that this region accepts. */
export function exemptionWrites(
  view: StateView,
  from: string,
  name: string,
): readonly RecordWrite[] {
  const records = new PlannedRecords(view);
  putFollowUp(records, `created:${name}`, {
    secret: name,
    message: `A failover lost the creation of ${name} in ${from}, and the secret has now joined an environment. It could not wait as an orphan, because it is rotated, leased, managed or explicitly replicated, or because ${from} runs an earlier release.`,
    remedy: `Delete it if you do not want it. ${quotedCommand("region orphans list")} in ${from} shows the changes that were lost with it.`,
  });
  return records.writes;
}
