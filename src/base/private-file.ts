// Whether a file that holds a key or a credential is private enough to use. The rule is
// PostgreSQL's for its TLS key, widened to the read-only files of Kubernetes secret volumes.
import { closeSync, constants, fchmodSync, fstatSync, openSync, type Stats } from "node:fs";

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

/**
 * Undoes what a kubelet does to a volume for `fsGroup`: it gives one of the process's groups read
 * and write access. Returns whether the mode changed. Links, other users' files and anything that
 * is open to more than that group stay as they are, so that the checks still reject them.
 */
export function revokeGroupAccess(path: string): boolean {
  let descriptor: number | undefined;
  try {
    descriptor = openSync(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
    const stats = fstatSync(descriptor);
    if (!hasRevocableGroupAccess(stats)) return false;
    fchmodSync(descriptor, stats.mode & 0o700);
    return true;
  } catch {
    return false;
  } finally {
    if (descriptor !== undefined) closeSync(descriptor);
  }
}

export function hasRevocableGroupAccess({ mode, uid, gid }: Stats): boolean {
  return uid === process.geteuid?.() && isOwnGroup(gid) && (mode & 0o067) === 0o060;
}

function isOwnGroup(gid: number): boolean {
  return [process.getegid?.(), ...(process.getgroups?.() ?? [])].includes(gid);
}
