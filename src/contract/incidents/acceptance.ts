// The rows and gaps that a person has checked in another way. They no longer count against the
// verdict, and the report lists them separately.

export const unrecordedAcceptance =
  "The audit log lacks what you accepted, because the node runs an earlier release. Upgrade it.";

export class Acceptance {
  /** As they were given. Undefined if there are none. */
  readonly names: readonly string[] | undefined;
  readonly #rows = new Map<string, { Name: string; What: string }>();
  readonly #unused: Set<string>;
  readonly #ofGaps = new Set<string>();
  readonly #withheld = new Set<string>();

  constructor(names: readonly string[] = []) {
    this.names = names.length > 0 ? names : undefined;
    this.#unused = new Set(names);
  }

  get rows(): readonly { Name: string; What: string }[] {
    return [...this.#rows.values()];
  }

  get notes(): readonly string[] {
    return [
      ...[...this.#unused].map((name) => `${name} names no row or gap that can be accepted.`),
      ...[...this.#withheld].map(
        (name) =>
          `Only the gap of ${name} is accepted. To accept its rows too, give the name twice.`,
      ),
    ];
  }

  /** Whether it is accepted, in which case it is added to `rows`. */
  takes(name: string, what: string, given = name): boolean {
    if (this.names?.includes(given) !== true) return false;
    this.#unused.delete(given);
    this.#rows.set(`${name} ${what}`, { Name: name, What: what });
    return true;
  }

  /** Like `takes`, but a name that was given for a gap does not also hide what is known. */
  takesFinding(name: string, what: string): boolean {
    const isOnce = this.names?.filter((each) => each === name).length === 1;
    if (!isOnce || !this.#ofGaps.has(name)) return this.takes(name, what);
    this.#withheld.add(name);
    return false;
  }

  /** The secrets of a gap that are not accepted. A folder stands for all those beneath it. */
  remaining(secrets: Iterable<string>, what: string): string[] {
    return [...secrets].filter((name) => {
      const folder = this.names?.find((each) => each.endsWith("/") && name.startsWith(each));
      this.#ofGaps.add(folder ?? name);
      return !this.takes(name, what, folder);
    });
  }
}
