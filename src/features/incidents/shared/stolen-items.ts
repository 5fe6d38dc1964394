// Merges what the regions say about each stolen secret or credential into the rows of a checklist.
//
// Each region sends a judgement of each name, which is a state with a reason. From the most urgent
// to the least, the states are `in-use`, `replaced` (the stolen value may still work at its
// issuer), `retired` (Holdfast has made it invalid) and `setting` (it is not sensitive).
//
// The most urgent judgement decides the row. If `shop/prod/DB` is retired in `us-east-1`, but
// `eu-west-1` still serves the stolen value, the row is in use.
//
// A theft concerns every secret of a region, so there can be a million rows. All are counted, but
// the report keeps only a limited number.
import type { ListExposuresResponse } from "../../../generated/public-contract.ts";
import { acceptanceLine } from "./acceptance-file.ts";
import type { Acceptance } from "./acceptance.ts";
import {
  isOpen,
  buildRows,
  rowStates,
  type ChecklistRow,
  type KnownItem,
  type Checklist,
  type RowState,
} from "./checklist.ts";
import { isoTime } from "./coverage.ts";
import { nearestRegion } from "./inquiry.ts";
import { keysGroup } from "./known-keys.ts";

type Judgement = Omit<KnownItem, "name"> & { readonly isReplica?: boolean | undefined };

const urgencyOrder: readonly RowState[] = ["in-use", "replaced", "retired", "setting"];

/**
 * The judgement with the lowest rank decides a row. Only a secret's primary region can prove a
 * rotation, so a replica says "replaced" even for a retired password. A replica's "replaced"
 * therefore ranks just after "retired".
 */
function urgencyRank({ state, isReplica }: Judgement): number {
  if (isReplica && state === "replaced") return urgencyOrder.indexOf("retired") + 0.5;
  return urgencyOrder.indexOf(state);
}

/**
 * A webhook, a provider, a key or a sync may have a secret's name, so its row gets a prefix:
 * `webhook:chat`.
 */
export function toRowName(kind: string, name: string): string {
  return ["webhook", "sso-client", "key", "sync"].includes(kind) ? `${kind}:${name}` : name;
}

const stolenKey: Judgement = {
  state: "in-use",
  environment: keysGroup,
  why: "the thief can decrypt what it encrypted before the theft; encrypt that data again with new data keys, and replace the credentials in it",
};

export class StolenItems {
  readonly #acceptance: Acceptance;
  readonly #includePlain: boolean;
  readonly #byName = new Map<string, Judgement>();
  /** Equal judgements share one object, which saves memory when there are many secrets. */
  readonly #interned = new Map<string, Judgement>();
  #stolenAt: number | undefined;

  constructor(acceptance: Acceptance, { includePlain }: { readonly includePlain: boolean }) {
    this.#acceptance = acceptance;
    this.#includePlain = includePlain;
  }

  /**
   * The line that accepts a row is `NAME@stolen-TIME`. A later theft has another time, so a file of
   * acceptances for this theft closes none of the later theft's rows.
   */
  get #versionId(): string {
    return `stolen-${this.#stolenAt}`;
  }

  /**
   * Adds one page of a region's response. The first page that has a time of the theft sets that
   * time for the report. The caller must therefore begin with the nearest region, which is the one
   * to which the client is connected.
   */
  add(region: string, { keysReplacedAt, exposures, checklist }: ListExposuresResponse): void {
    this.#stolenAt ??= keysReplacedAt;
    for (const { name = "", why = "", state: given, ...rest } of checklist?.rows ?? []) {
      // A state that only a later release knows keeps the row open.
      const state = urgencyOrder.find((each) => each === given) ?? "in-use";
      this.#merge(region, name, { ...rest, state, why });
    }
    for (const { kind = "", name = "", principal } of exposures) {
      // The checklist has the rows of these.
      if (["secret", "plain", "lease", "proposal", "sync"].includes(kind)) continue;
      if (kind === "key") {
        this.#merge(region, toRowName(kind, name), stolenKey);
        continue;
      }
      this.#merge(region, toRowName(kind, name), {
        state: "in-use",
        environment: "Holdfast's credentials",
        why: `a stolen ${kind}${principal ? ` of ${principal}` : ""}`,
      });
    }
  }

  /**
   * Returns whether the operator has accepted the row `name`, by giving either `NAME` or
   * `NAME@stolen-TIME`. If so, the report lists the finding `what` as accepted.
   */
  tryAccept(name: string, what: string): boolean {
    const lines = [acceptanceLine(name, this.#versionId)];
    return (
      this.#acceptance.tryAcceptRow(name, lines, "in-use") && this.#acceptance.tryAccept(name, what)
    );
  }

  /**
   * Returns up to `limit` rows, open ones first. Even a limit of 0 keeps one row, so that a
   * shortened list cannot look settled while a row is open.
   */
  list(limit: number): Pick<Checklist, "heading" | "rows" | "totals"> & { open: number } {
    const maxRows = Math.max(limit, 1);
    const byState = new Map(Object.keys(rowStates).map((state) => [state, [] as ChecklistRow[]]));
    const totals = new Map<RowState, number>();
    let open = 0;
    for (const [name, { logins = [] }] of this.#byName) {
      // If DB_URL only refers to the password in DB_LOGIN, its row can close when DB_LOGIN's row
      // does. `buildRows` therefore needs the items of both secrets.
      const items = [name, ...logins].flatMap((each) => this.#findItem(each) ?? []);
      const row = buildRows(items, this.#acceptance).find(({ Name }) => Name === name);
      if (row === undefined) continue;
      if (isOpen(row)) open += 1;
      totals.set(row.State, (totals.get(row.State) ?? 0) + 1);
      const kept = byState.get(row.State) ?? [];
      if (kept.length < maxRows) kept.push(row);
    }
    const sortKey = ({ Environment, Name }: ChecklistRow): string => `${Environment} ${Name}`;
    const rows = [...byState.values()]
      .flatMap((kept) => kept.sort((one, other) => (sortKey(one) < sortKey(other) ? -1 : 1)))
      .slice(0, maxRows);
    const { size } = this.#byName;
    const rest = size > maxRows ? ` Only the first ${maxRows} of ${size} rows are listed.` : "";
    const heading =
      this.#stolenAt === undefined
        ? "This region knows of no theft."
        : `The former keys reveal what was stored until ${isoTime(this.#stolenAt)}.${rest}`;
    return { heading, rows, totals, open };
  }

  #findItem(name: string): KnownItem | undefined {
    const judgement = this.#byName.get(name);
    if (judgement === undefined) return undefined;
    const state = this.#includePlain && judgement.state === "setting" ? "in-use" : judgement.state;
    return { ...judgement, name, state, versionId: this.#versionId };
  }

  #merge(region: string, name: string, own: Judgement): void {
    const earlier = this.#byName.get(name);
    if (earlier && urgencyRank(earlier) <= urgencyRank(own)) return;
    const judgement = region === nearestRegion ? own : { ...own, why: `in ${region}: ${own.why}` };
    const key = JSON.stringify(judgement);
    const shared = this.#interned.get(key) ?? judgement;
    this.#interned.set(key, shared);
    this.#byName.set(name, shared);
  }
}
