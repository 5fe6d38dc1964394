// Applies the operator's acceptances to one report on a theft or on a leaver, a person who is being
// offboarded. The operator can accept three kinds of entry:
//
// - A row of the report's checklist is a credential that the thief or the leaver may know. A row is
//   "replaced" if Holdfast has a new value, but the old one may still work at its issuer.
// - A finding is something exposed that Holdfast still stores, such as a current value. It is
//   accepted with its row.
// - A gap is something that the report could not check.
//
// An acceptance says "I have checked this myself". It is an argument of `--accept` or a line of
// `--accept-file`, in one of four forms:
//
//   shop/prod/API_KEY         A name accepts the secret's row, whichever versions the row has.
//   shop/prod/API_KEY@3f2a9c  A line accepts one version. A row needs one for each open version.
//   shop/prod/                A folder accepts its replaced rows, but no row that is still in use.
//   search:copies, eu:n2      A gap's name accepts that something could not be checked.
//
// The report passes each row, finding and gap to a method of this class, which says whether the
// operator has accepted it. These methods also record the match, so that the report can list what
// was accepted, and warn of an acceptance that matched nothing. The order of calls matters: pass a
// secret's row before its gaps and its finding.
import { acceptanceLine } from "./acceptance-file.ts";

/** This name accepts an incomplete search for copies. A secret's name cannot contain a colon. */
export const copySearch = "search:copies";

/** One call, and so one audit record, can carry at most this many acceptances. */
export const acceptedPerCall = 100;

const maxUnusedNotes = 20;

interface Accepted {
  readonly Name: string;
  readonly What: string;
}

export class Acceptance {
  /** Holds the acceptances as the operator gave them, or undefined if there are none. */
  readonly names: readonly string[] | undefined;
  readonly #given: ReadonlySet<string>;
  readonly #givenFolders: readonly string[];
  readonly #unused: Set<string>;
  readonly #accepted = new Map<string, Accepted>();
  readonly #openGaps = new Map<string, string>();
  readonly #acceptedGaps = new Map<string, string>();
  readonly #rowsClosedByLines = new Set<string>();

  constructor(names: readonly string[] = []) {
    this.names = names.length > 0 ? names : undefined;
    this.#unused = new Set(names);
    this.#given = new Set(names);
    this.#givenFolders = names.filter((each) => each.endsWith("/"));
  }

  /** Returns the findings and gaps that were accepted, for the report's table "Accepted". */
  get rows(): readonly { Name: string; What: string }[] {
    return [...this.#accepted.values()];
  }

  /** Returns the open gaps that the operator could accept, each with the name to give. */
  get openGaps(): readonly Accepted[] {
    return [...this.#openGaps].map(([Name, What]) => ({ Name, What }));
  }

  get acceptedGaps(): readonly Accepted[] {
    return [...this.#acceptedGaps].map(([Name, What]) => ({ Name, What }));
  }

  /** Returns warnings about acceptances that matched nothing. */
  get notes(): readonly string[] {
    const listed = [...this.#unused].slice(0, maxUnusedNotes);
    const notes = listed.map(
      (name) =>
        `Accepting ${name} had no effect: the report has nothing of that name that can be accepted. Check the spelling.`,
    );
    const unlisted = this.#unused.size - listed.length;
    if (unlisted > 0) notes.push(`${unlisted} more of the accepted names also had no effect.`);
    return notes;
  }

  /**
   * Accepts a row of the checklist if the operator gave its name, or every entry of `lines`. That
   * list has an acceptance such as `shop/KEY@3f2a9c` for each version that may still work. For a
   * replaced row, it is enough that the operator gave a folder that contains the secret.
   */
  tryAcceptRow(name: string, lines: readonly string[], state: string): boolean {
    const folders =
      state === "replaced" ? this.#givenFolders.filter((each) => name.startsWith(each)) : [];
    for (const used of [name, ...folders, ...lines]) this.#unused.delete(used);
    if (lines.every((line) => this.#given.has(line))) this.#rowsClosedByLines.add(name);
    return this.#rowsClosedByLines.has(name) || this.#given.has(name) || folders.length > 0;
  }

  /**
   * Accepts a gap that has its own name, such as `search:copies`, if the operator gave that name.
   */
  tryAcceptGap(name: string, what: string): boolean {
    if (!this.#given.has(name)) {
      // A name in `--accept-file` cannot contain spaces, so "The other regions" is not offered.
      if (!name.includes(" ")) this.#openGaps.set(name, what);
      return false;
    }
    this.#record(name, what);
    this.#acceptedGaps.set(name, what);
    return true;
  }

  /**
   * Accepts a finding or a gap if the operator gave its name. It is also accepted if an earlier
   * call of `tryAcceptRow` for that name found that the operator gave all of the row's `lines`.
   */
  tryAccept(name: string, what: string): boolean {
    const isAccepted = this.#given.has(name) || this.#rowsClosedByLines.has(name);
    if (isAccepted) this.#record(name, what);
    return isAccepted;
  }

  /**
   * Applies the acceptances to secrets that could not be checked, and returns the secrets that are
   * not accepted. A folder accepts this gap for every secret beneath it.
   */
  applyToUnchecked(secrets: Iterable<string>, what: string): string[] {
    const open: string[] = [];
    for (const name of secrets) {
      const folder = this.#givenFolders.find((each) => name.startsWith(each));
      // A saved file has the name in its escaped form, such as `%40team/KEY` for `@team/KEY`.
      const acceptance = folder ?? acceptanceLine(name);
      if (this.#given.has(acceptance)) this.#record(name, what, acceptance);
      else if (!this.tryAccept(name, what)) open.push(name);
    }
    return open;
  }

  /**
   * Works like `applyToUnchecked`, for secrets that may have no row. The checklist lists each of
   * them as a separate gap, so that the operator has something to select in the console.
   */
  applyToUncheckedWithoutRows(secrets: readonly string[], what: string): string[] {
    const open = this.applyToUnchecked(secrets, what);
    for (const name of secrets) {
      if (open.includes(name)) this.#openGaps.set(name, what);
      else this.#acceptedGaps.set(name, what);
    }
    return open;
  }

  #record(name: string, what: string, usedAcceptance = name): void {
    this.#unused.delete(usedAcceptance);
    this.#accepted.set(`${name} ${what}`, { Name: name, What: what });
  }
}
