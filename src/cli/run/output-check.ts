// Notices when masking may have corrupted data. `pg_dump | gzip` and a CI runner both give the
// program a pipe, so only the caller knows whether its standard output is data or a log. If the
// caller has not said, values are masked as in a log, and the run fails as it must for data.
import { fstatSync, statSync } from "node:fs";
import { devNull } from "node:os";
import { oneLine } from "../../base/terminal.ts";
import type { Variables } from "./environment.ts";
import { patternsFor } from "./masking.ts";
import type { Relayed } from "./relay.ts";

const remedy =
  "If that output is data, add --no-mask. If it is a log, add --mask or set HOLDFAST_MASK=1.";

/** One check covers all the programs that --watch starts. */
export class OutputCheck {
  /** The variables whose values were replaced. */
  readonly #names = new Set<string>();
  #hasReplaced = false;
  #isStillOpen = false;

  /** `secrets` are the values, and the parts of values, that the program's output is masked for. */
  recorder(secrets: Iterable<string>, variables: Variables): (relayed: Relayed) => void {
    return this.#record.bind(this, secrets, variables);
  }

  #record(
    secrets: Iterable<string>,
    variables: Variables,
    { matched, isHandedOver }: Relayed,
  ): void {
    // What PID 1 leaves running ends with it.
    this.#isStillOpen ||= isHandedOver && process.pid !== 1;
    if (matched.size === 0) return;
    this.#hasReplaced = true;
    // A variable may hold the secret in another spelling than the one that was printed.
    const spellings = Array.from(secrets, (secret) => patternsFor([secret]))
      .filter((patterns) => patterns.some((pattern) => matched.has(pattern)))
      .flat();
    const holders = Object.entries(variables).filter(([, value]) => {
      const bytes = Buffer.from(value).toString("latin1");
      return spellings.some((pattern) => bytes.includes(pattern));
    });
    // An inherited variable such as HOME may contain a stored user name by chance.
    const stored = holders.filter(([name, value]) => process.env[name] !== value);
    for (const [name] of stored.length > 0 ? stored : holders) this.#names.add(name);
  }

  /** Says why the output cannot be trusted as data. Undefined if it is what the program wrote. */
  findProblem(): string | undefined {
    if (!(this.#hasReplaced || this.#isStillOpen) || isDiscarded()) return undefined;
    const names = oneLine([...this.#names].join(", ")) || "a secret";
    return this.#hasReplaced
      ? `Masking replaced the value of ${names} in the program's standard output. ${remedy}`
      : `A process that the program started still holds its standard output, so masking could change that output unnoticed. ${remedy}`;
  }
}

function isDiscarded(): boolean {
  const output = fstatSync(1);
  return (
    output.isCharacterDevice() && output.rdev === statSync(devNull, { throwIfNoEntry: false })?.rdev
  );
}
