// Errors for stored data that differs from what was written. There is no local repair: the node
// stops and reports what it found, and its peers hold the intact data.

const remedies = {
  rejoin:
    "Keep the data directory for analysis, and rejoin the node with an empty directory and a new ID",
  restore:
    "Nothing in the directory was changed: restore that file as of the node's last stop, and " +
    "restart. Otherwise, keep the data directory for analysis, and rejoin the node with an empty " +
    "directory and a new ID",
} as const;

/** The message tells the operator what is corrupt, where, and how to recover. */
export class CorruptionError extends Error {
  override readonly name = "CorruptionError";
  /** The row or file, for a log line. */
  readonly where: string;
  /** What is wrong, worded to fit into the message. */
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

/** For damage found before anything was modified, so that restoring the file is still a remedy. */
export function damagedFile(where: string, found: string, options?: ErrorOptions): CorruptionError {
  return new CorruptionError(where, found, { ...options, remedy: "restore" });
}

/** The log lacks entries that this node has acknowledged to its peers. */
export class LostEntriesError extends CorruptionError {}
