// Merges what the regions say about each stolen secret or credential into the rows of a checklist.
import type { Exposure, ListExposuresResponse } from "../../../generated/public-contract.ts";
import { acceptanceLine } from "./acceptance-file.ts";
import type { Acceptance } from "./acceptance.ts";
import {
  isOpen,
  rowsOf,
  rowStates,
  type ChecklistRow,
  type KnownItem,
  type Checklist,
  type RowState,
} from "./checklist.ts";
import { isoTime } from "./coverage.ts";

type Judgement = Omit<KnownItem, "name"> & { readonly isReplica?: boolean | undefined };

const states: readonly RowState[] = ["in-use", "replaced", "retired", "setting"];

/** The lowest rank decides a row. Only a primary region has the evidence of a rotation. */
function rankOf({ state, isReplica }: Judgement): number {
  return isReplica && state === "replaced"
    ? states.indexOf("retired") + 0.5
    : states.indexOf(state);
}

/** A webhook or a provider may have the name of a secret. */
export function rowNameOf({ kind = "", name = "" }: Partial<Exposure>): string {
  return ["webhook", "sso-client"].includes(kind) ? `${kind}:${name}` : name;
}

export class StolenItems {
  readonly #acceptance: Acceptance;
  readonly #includePlain: boolean;
  readonly #byName = new Map<string, Judgement>();
  /** Equal judgements share one object, so that a million secrets cost little but their names. */
  readonly #shared = new Map<string, Judgement>();
  #at: number | undefined;

  constructor(acceptance: Acceptance, { includePlain }: { readonly includePlain: boolean }) {
    this.#acceptance = acceptance;
    this.#includePlain = includePlain;
  }

  /** Another theft has another time, which reopens the lines that were accepted for this one. */
  get #versionId(): string {
    return `stolen-${this.#at}`;
  }

  /** The pages of the nearest region, whose name is empty, come first. */
  add(region: string, { keysReplacedAt, exposures, checklist }: ListExposuresResponse): void {
    this.#at ??= keysReplacedAt;
    for (const { name = "", why = "", state: given, ...rest } of checklist?.rows ?? []) {
      const state = states.find((each) => each === given) ?? "in-use";
      this.#merge(region, name, { ...rest, state, why });
    }
    for (const { kind = "", name = "", principal } of exposures) {
      const isSecret = ["secret", "plain", "lease"].includes(kind);
      if (isSecret && checklist) continue;
      this.#merge(region, rowNameOf({ kind, name }), {
        state: kind === "plain" ? "setting" : "in-use",
        environment: isSecret ? undefined : "Holdfast's credentials",
        why: `a stolen ${isSecret ? "value" : kind}${principal ? ` of ${principal}` : ""}`,
      });
    }
  }

  /** Like `Acceptance.takes`, but the row's line counts as its name does. */
  takes(name: string, what: string): boolean {
    const lines = [acceptanceLine(name, this.#versionId)];
    return this.#acceptance.closes(name, lines, "in-use") && this.#acceptance.takes(name, what);
  }

  /** Open rows are kept first, and at least one, so that a shortened list never looks settled. */
  list(limit: number): Pick<Checklist, "heading" | "rows" | "totals"> & { open: number } {
    const maxRows = Math.max(limit, 1);
    const byState = new Map(Object.keys(rowStates).map((state) => [state, [] as ChecklistRow[]]));
    const totals = new Map<RowState, number>();
    let open = 0;
    for (const [name, { logins = [] }] of this.#byName) {
      const items = [name, ...logins].flatMap((each) => this.#itemOf(each));
      const row = rowsOf(items, this.#acceptance).find(({ Name }) => Name === name);
      if (row === undefined) continue;
      if (isOpen(row)) open += 1;
      totals.set(row.State, (totals.get(row.State) ?? 0) + 1);
      const kept = byState.get(row.State) ?? [];
      if (kept.length < maxRows) kept.push(row);
    }
    const keyOf = ({ Environment, Name }: ChecklistRow): string => `${Environment} ${Name}`;
    const rows = [...byState.values()]
      .flatMap((kept) => kept.sort((one, other) => (keyOf(one) < keyOf(other) ? -1 : 1)))
      .slice(0, maxRows);
    const { size } = this.#byName;
    const rest = size > maxRows ? ` Only the first ${maxRows} of ${size} rows are listed.` : "";
    const heading =
      this.#at === undefined
        ? "This region knows of no theft."
        : `The former keys reveal what was stored until ${isoTime(this.#at)}.${rest}`;
    return { heading, rows, totals, open };
  }

  #itemOf(name: string): KnownItem[] {
    const judgement = this.#byName.get(name);
    if (judgement === undefined) return [];
    const state = this.#includePlain && judgement.state === "setting" ? "in-use" : judgement.state;
    return [{ ...judgement, name, state, versionId: this.#versionId }];
  }

  #merge(region: string, name: string, own: Judgement): void {
    const earlier = this.#byName.get(name);
    if (earlier && rankOf(earlier) <= rankOf(own)) return;
    const judgement = region ? { ...own, why: `in ${region}: ${own.why}` } : own;
    const key = JSON.stringify(judgement);
    const shared = this.#shared.get(key) ?? judgement;
    this.#shared.set(key, shared);
    this.#byName.set(name, shared);
  }
}
