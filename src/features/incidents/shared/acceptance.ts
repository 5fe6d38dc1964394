// The rows and gaps that a person has checked in another way. They no longer count against the
// verdict, and the report lists them separately.

export const unrecordedAcceptance =
  "The audit log lacks what you accepted, because the node runs an earlier release. Upgrade it.";

/** Accepts that copies were not searched for. No secret has a colon in its name. */
export const copySearch = "search:copies";

/** The most acceptances in one call and its audit record. */
export const acceptedPerCall = 100;

export class Acceptance {
  /** As they were given. Undefined if there are none. */
  readonly names: readonly string[] | undefined;
  readonly #rows = new Map<string, { Name: string; What: string }>();
  /** The words that would accept the gaps that are open. */
  readonly gapLines = new Set<string>();
  readonly #given: ReadonlySet<string>;
  readonly #folders: readonly string[];
  readonly #closedByLines = new Set<string>();
  readonly #acceptedGaps = new Map<string, string>();
  readonly #unused: Set<string>;
  readonly #ofGaps = new Set<string>();
  readonly #withheld = new Set<string>();

  constructor(names: readonly string[] = []) {
    this.names = names.length > 0 ? names : undefined;
    this.#unused = new Set(names);
    this.#given = new Set(names);
    this.#folders = names.filter((each) => each.endsWith("/"));
  }

  get rows(): readonly { Name: string; What: string }[] {
    return [...this.#rows.values()];
  }

  get acceptedGaps(): readonly { Name: string; What: string }[] {
    return [...this.#acceptedGaps].map(([Name, What]) => ({ Name, What }));
  }

  get notes(): readonly string[] {
    return [
      ...[...this.#unused]
        .slice(0, 20)
        .map((name) => `${name} names no row or gap that can be accepted.`),
      ...(this.#unused.size > 20 ? [`Nor do ${this.#unused.size - 20} further acceptances.`] : []),
      ...[...this.#withheld].map(
        (name) =>
          `Only the gap of ${name} is accepted for --fail-if-any. To accept its rows there too, give the name twice.`,
      ),
    ];
  }

  /** Whether a row of the checklist is closed by its name, its folder, or all of its lines. */
  closes(name: string, lines: readonly string[], state: string): boolean {
    const folders =
      state === "replaced" ? this.#folders.filter((each) => name.startsWith(each)) : [];
    for (const word of [name, ...folders, ...lines]) this.#unused.delete(word);
    if (lines.every((line) => this.#given.has(line))) this.#closedByLines.add(name);
    return this.#closedByLines.has(name) || this.#given.has(name) || folders.length > 0;
  }

  /** Like `takes`, for a gap that is no secret's. */
  takesGap(word: string, what: string): boolean {
    const isTaken = this.#given.has(word) && this.takes(word, what);
    if (isTaken) this.#acceptedGaps.set(word, what);
    else this.gapLines.add(word);
    return isTaken;
  }

  /** Whether it is accepted, in which case it is added to `rows`. */
  takes(name: string, what: string, given = name): boolean {
    if (!this.#given.has(given) && !this.#closedByLines.has(name)) return false;
    this.#unused.delete(given);
    this.#rows.set(`${name} ${what}`, { Name: name, What: what });
    return true;
  }

  /** Like `takes`, but a name that was given for a gap does not also hide what is known. */
  takesFinding(name: string, what: string): boolean {
    const isOnce =
      this.#given.has(name) && this.names?.indexOf(name) === this.names?.lastIndexOf(name);
    if (!isOnce || !this.#ofGaps.has(name)) return this.takes(name, what);
    this.#withheld.add(name);
    return false;
  }

  /** Like `remaining`, for secrets that may have no row, so the checklist lists each as a gap. */
  remainingGaps(secrets: readonly string[], what: string): string[] {
    const open = this.remaining(secrets, what);
    for (const name of secrets) {
      if (open.includes(name)) this.gapLines.add(name);
      else this.#acceptedGaps.set(name, what);
    }
    return open;
  }

  /** The secrets of a gap that are not accepted. A folder stands for all those beneath it. */
  remaining(secrets: Iterable<string>, what: string): string[] {
    return [...secrets].filter((name) => {
      const folder = this.#folders.find((each) => name.startsWith(each));
      this.#ofGaps.add(folder ?? name);
      return !this.takes(name, what, folder);
    });
  }
}
