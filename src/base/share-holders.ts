// A share is a grant whose holder is `readers/FOLDER/`: everyone with a grant on that folder.

const kind = "readers/";

export function shareHolder(folder: string): string {
  return kind + folder;
}

/** Returns undefined for any other kind of holder. */
export function folderOfReaders(holder: string): string | undefined {
  return holder.startsWith(kind) ? holder.slice(kind.length) : undefined;
}

/** The folder with whose readers an environment's sources are shared. All previews have one. */
export function sharedFolderOf(environment: string): string {
  return /^.+?\/previews\//.exec(environment)?.[0] ?? environment;
}
