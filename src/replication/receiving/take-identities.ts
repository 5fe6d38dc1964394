// The following region's side: how far it has come, and what it writes down of another's
// principals, policies and keys. Like a document it is all or nothing, and the cursor is in the
// same change.
import { hasSameBytes } from "../../base/bytes.ts";
import type { EpochMs } from "../../base/ids.ts";
import type { Keyring } from "../../crypto/keyring.ts";
import type { IdentityHome, KnownRegion } from "../../generated/record-types.ts";
import type { QueryView } from "../../machine/state-view.ts";
import { identityHomeId } from "../../services/access/identity-home.ts";
import { PlannedRecords } from "../../services/change-records.ts";
import { counterOf, type Fields } from "../../storage/codecs/internal-codec.ts";
import { bytesOr, textOr } from "../../storage/codecs/message-fields.ts";
import { recordTables } from "../../storage/codecs/record-table.ts";
import {
  identityHome,
  isLater,
  isSameReign,
  underReign,
  type Reign,
} from "../identity-standing.ts";
import { identityFormat, linkedTables, type TakingRecords } from "../linked-tables.ts";
import { placeOf, recordsOf } from "../sending/tell-identities.ts";

/** What is named of all that was replaced. */
const namedMost = 1_000;

/** Nothing for a region that has no part in it. */
export function standingFor(
  view: QueryView,
  from: Pick<KnownRegion, "region" | "clusterId">,
  format: number,
): Fields<"IdentityStanding"> | undefined {
  const home = identityHome(view);
  if (home?.regions.includes(from.region) !== true) return undefined;
  const { region, epoch, revision, digest } = home;
  const isHeard = home.heardFrom === sourceOf(from, format);
  return { region, epoch, takesGone: true, ...(isHeard && { revision, digest }) };
}

/**
 * What revisions are relative to. After a restore they mean something else, and after an upgrade of
 * either region they may have skipped a table.
 */
function sourceOf({ clusterId }: Pick<KnownRegion, "clusterId">, format: number): string {
  return format === 0 ? clusterId : `${clusterId} ${Math.min(format, identityFormat)}`;
}

export interface IdentityHearing {
  readonly view: QueryView;
  readonly keyring: Keyring;
  readonly now: EpochMs;
}

/**
 * A plan that is yet to be carried out; nothing when somebody else is followed by now. Throws
 * `MalformedBytesError`.
 */
export async function takeIdentities(
  { view, keyring, now }: IdentityHearing,
  from: Pick<KnownRegion, "region" | "clusterId">,
  piece: Fields<"IdentityPiece">,
): Promise<PlannedRecords | undefined> {
  const records = new PlannedRecords(view);
  const home = records.get(recordTables.identityHome, identityHomeId);
  const reign = { region: textOr(piece.region), epoch: counterOf(piece.epoch, "an epoch") };
  if (home === undefined || !isFollowed(home, from.region, reign)) return undefined;

  const taking = { records, view, keyring, now };
  const replaced = takeRecords(taking, piece.records ?? []);
  if (piece.tellsGone === true) removeGone(taking, piece.gone ?? []);
  else if (piece.isWhole === true) {
    replaced.push(...(await removeOthers(taking, view, piece)));
  }
  // Later it is what the deciding region itself has changed.
  const isFirst = home.digest.length === 0;
  records.put(recordTables.identityHome, identityHomeId, {
    ...homeAfter(home, { from: from.region, reign }, piece),
    heardFrom: sourceOf(from, piece.format ?? 0),
    revision: counterOf(piece.revision, "a revision"),
    replaced: isFirst ? [...home.replaced, ...replaced].slice(0, namedMost) : home.replaced,
  });
  return records;
}

function homeAfter(
  home: IdentityHome,
  { from, reign }: { readonly from: string; readonly reign: Reign },
  { isWhole, regions, returnable, digest }: Fields<"IdentityPiece">,
): IdentityHome {
  if (isWhole !== true) return home;
  const before = returnable === true ? from : undefined;
  return { ...underReign({ regions: regions ?? [] }, reign), before, digest: bytesOr(digest) };
}

function isFollowed(
  home: IdentityHome,
  from: string,
  reign: Pick<IdentityHome, "region" | "epoch">,
): boolean {
  if (!home.regions.includes(from)) return false;
  return isLater(reign, home) || (isSameReign(reign, home) && reign.region === from);
}

/** Gives the places where there was something else. */
function takeRecords(taking: TakingRecords, told: readonly Fields<"LinkedRecord">[]): string[] {
  const replaced: string[] = [];
  for (const record of told) {
    // A newer release may link more tables than this one has.
    const table = linkedTables.find(({ name }) => name === record.table);
    if (table === undefined) continue;
    const [id, content] = [textOr(record.id), bytesOr(record.content)];
    const known = taking.view.record({ table: table.name, id });
    const own = known && table.pack(known.content, taking.keyring);
    const isSame = own !== undefined && hasSameBytes(own, content);
    own?.fill(0);
    if (isSame) continue;
    table.take(taking, id, content);
    const isReplaced = known !== undefined && taking.records.isWritten(table, id);
    if (isReplaced) replaced.push(placeOf({ table, id }));
  }
  return replaced;
}

function removeGone(taking: TakingRecords, gone: readonly string[]): void {
  for (const place of gone) {
    const table = linkedTables.find(({ name }) => place.startsWith(`${name} `));
    if (table === undefined) continue;
    const id = place.slice(table.name.length + 1);
    const known = taking.view.record({ table: table.name, id });
    if (known !== undefined && table.goes(taking, known.content)) taking.records.remove(table, id);
  }
}

async function removeOthers(
  taking: TakingRecords,
  view: QueryView,
  piece: Fields<"IdentityPiece">,
): Promise<readonly string[]> {
  const present = new Set(piece.present);
  const removed: string[] = [];
  for (const table of linkedTables.filter(({ since = 0 }) => since <= (piece.format ?? 0))) {
    for await (const { id, content } of recordsOf(view, table.name)) {
      const place = placeOf({ table, id });
      if (present.has(place) || !table.goes(taking, content)) continue;
      taking.records.remove(table, id);
      removed.push(place);
    }
  }
  return removed;
}
