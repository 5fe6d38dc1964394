// A share is a grant whose holder is `readers/FOLDER/`: everyone with a grant on that folder.

const kind = "readers/";

export function shareHolder(folder: string): string {
  return kind + folder;
}

/** Returns `shop/prod/` for `readers/shop/prod/`, and undefined for any other kind of holder. */
export function folderOfReaders(holder: string): string | undefined {
  return holder.startsWith(kind) ? holder.slice(kind.length) : undefined;
}

/**
 * Returns the folder whose readers should get an environment's sources. That is usually the
 * environment itself. For a preview such as `shop/previews/42/` it is `shop/previews/`, so that one
 * share serves all previews.
 */
export function sharedFolderOf(environment: string): string {
  return /^.+?\/previews\//.exec(environment)?.[0] ?? environment;
}
