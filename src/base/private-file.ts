// Whether a file that holds a key or a credential is private enough to use. The rule is
// PostgreSQL's for its TLS key, widened to the read-only files of Kubernetes secret volumes.
import type { Stats } from "node:fs";

/**
 * `mode`: other users can use it. `owner`: another user could have written it.
 *
 * It must belong to this process's user or to root. One of the process's groups may read it if the
 * file is read-only, or if it is root's and the process is not.
 */
export function privateFileFault({
  mode,
  uid,
  gid,
}: Pick<Stats, "mode" | "uid" | "gid">): "mode" | "owner" | undefined {
  const user = process.geteuid?.() ?? uid;
  if (uid !== user && uid !== 0) return "owner";
  const mayGroupRead = isOwnGroup(gid) && (uid !== user || (mode & 0o200) === 0);
  return (mode & (mayGroupRead ? 0o037 : 0o077)) === 0 ? undefined : "mode";
}

function isOwnGroup(gid: number): boolean {
  return [process.getegid?.(), ...(process.getgroups?.() ?? [])].includes(gid);
}
