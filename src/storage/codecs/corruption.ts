// The disk does not hold what was written to it. Nothing repairs that here: the node stops and says
// what it found, and its peers hold the truth.

const remedies = {
  rejoin:
    "Keep the data directory for analysis, and rejoin the node with an empty directory and a new ID",
  restore:
    "Nothing in the directory was changed: restore that file as of the node's last stop, and " +
    "restart. Otherwise, keep the data directory for analysis, and rejoin the node with an empty " +
    "directory and a new ID",
} as const;

/** What was found, and where. The message is a sentence for the operator. */
export class CorruptionError extends Error {
  override readonly name = "CorruptionError";
  /** The row or file, for a log line. */
  readonly where: string;
  /** What is wrong there: the middle of a sentence. */
  readonly found: string;

  constructor(
    where: string,
    found: string,
    options: ErrorOptions & { readonly remedy?: keyof typeof remedies } = {},
  ) {
    const { remedy = "rejoin", ...rest } = options;
    super(
      `The data of this node is corrupt: ${found} (${where}). The node will not serve it. ` +
        remedies[remedy],
      rest,
    );
    this.where = where;
    this.found = found;
  }
}

/** A file that is not as it was written, found while nothing but reading had been done. */
export function damagedFile(where: string, found: string, options?: ErrorOptions): CorruptionError {
  return new CorruptionError(where, found, { ...options, remedy: "restore" });
}

/** The log does not reach as far as this node has told others that it does. */
export class LostEntriesError extends CorruptionError {}
