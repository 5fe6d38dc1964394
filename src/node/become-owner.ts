// Lets a tool that root has started act as the user of a node.
import { lstatSync } from "node:fs";

/**
 * Root would miss what the node cannot read, and write files that the node cannot use. Nor may it
 * run a key program that another user chose. It becomes the first other user who owns one of
 * `paths`.
 */
export function becomeOwnerOf(...paths: readonly string[]): void {
  if (process.geteuid?.() !== 0) return;
  const owner = paths
    .map((path) => lstatSync(path, { throwIfNoEntry: false }))
    .find((stats) => stats !== undefined && stats.uid !== 0);
  if (owner === undefined) return;
  try {
    (process as unknown as { initgroups(user: number, group: number): void }).initgroups(
      owner.uid,
      owner.gid,
    );
  } catch {
    // A container's user often has no entry in /etc/passwd.
    process.setgroups?.([]);
  }
  process.setgid?.(owner.gid);
  process.setuid?.(owner.uid);
}
