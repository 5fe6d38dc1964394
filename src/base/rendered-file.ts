// Writes a file that the user names: that of `inject`, of the agent and of `export`. Only the
// content changes, and only its owner may read it unless a mode is given. A regular file is
// replaced atomically by one with the same attributes, or rewritten in place where a replacement
// would lose something. See docs/reference/formats.md.
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import fs, { constants, type Stats } from "node:fs";
import { basename, dirname, isAbsolute, join } from "node:path";
import type { FileSettings } from "./file-settings.ts";
import { readFailure, TextError, maxFileBytes } from "./text-file.ts";
import { sync } from "./whole-file.ts";

/** A write that has passed all its checks. Nothing at the path changes until `commit`. */
export interface StagedFile extends Disposable {
  /** A `stream` is a pipe, a device or a descriptor of this process. */
  readonly state: "absent" | "different" | "same" | "stream";
  /** What a file that is `different` or the `same` contains, if it can be read. */
  readonly previous?: Buffer | undefined;
  /** If it fails, the file has its previous content. */
  commit(): void;
}

const maxLinks = 40;

class AttributeError extends TextError {
  constructor(code: string) {
    super(`this user cannot give it that owner or mode (${code})`);
  }
}

/** Throws `TextError` and the system's errors, as `commit` does. */
export function stageFile(path: string, content: Buffer, settings: FileSettings): StagedFile {
  const target = targetOf(path);
  if (typeof target === "number") return streamed(target, content);
  const old = fs.statSync(target, { throwIfNoEntry: false });
  if (old === undefined) {
    return { state: "absent", ...replacing(target, content, { mode: 0o600, ...settings }) };
  }
  if (old.isDirectory() || old.isBlockDevice()) throw new TextError("it is a directory or a disk");
  if (!old.isFile() || target.startsWith("/proc/")) return streamed(target, content);
  return stageOver(target, old, content, settings);
}

function stageOver(
  target: string,
  old: Stats,
  content: Buffer,
  settings: FileSettings,
): StagedFile {
  if (settings.uid === undefined) requireNotPlanted(old, fs.statSync(dirname(target)));
  requirePrivate(old, settings);
  const isReadable = old.size <= Math.max(content.length, maxFileBytes.import) && mayRead(target);
  const previous = isReadable ? fs.readFileSync(target) : undefined;
  if (previous?.equals(content) === true) {
    return { state: "same", previous, ...inPlace(target, undefined, settings) };
  }
  const kept = { mode: old.mode & 0o7777, uid: old.uid, gid: old.gid, ...settings };
  const staged =
    replacingIfPossible(target, content, old, kept) ?? inPlace(target, content, settings);
  return { state: "different", previous, ...staged };
}

/**
 * Keeping such a mode could leak the secret, and narrowing it could lock out the service that reads
 * the file. A group may be every user, as `staff` is on macOS. Its bits also show an ACL's readers.
 */
function requirePrivate({ mode }: Stats, settings: FileSettings): void {
  const readers = mode & (settings.keepsGroupAccess ? 0o004 : 0o044);
  if (readers === 0 || settings.mode !== undefined) return;
  const kept = (mode & 0o777).toString(8).padStart(4, "0");
  throw new TextError(
    `users besides its owner can read it; add --mode 0600, or --mode ${kept} if they need it (for the agent, set the template's "mode")`,
  );
}

/** In a directory like /tmp, any user can create the file first, and would go on owning it. */
function requireNotPlanted({ uid }: Stats, folder: Stats): void {
  if ((folder.mode & 0o1002) !== 0o1002 || [0, process.geteuid?.(), folder.uid].includes(uid)) {
    return;
  }
  throw new TextError(
    "it is another user's file in a shared directory; name the owner if that is intended",
  );
}

/** A name for a companion of the file at `path`. The dot hides it from patterns like `conf.d/*`. */
export function companionName(path: string): string {
  return `.holdfast-${createHash("sha256").update(path).digest("hex").slice(0, 16)}`;
}

/** Follows links, also dangling ones. A number is a descriptor of this process. */
export function targetOf(path: string): string | number {
  if (path.endsWith("/")) throw new TextError("it is a directory");
  const owners: number[] = [];
  for (let at = path; owners.length < maxLinks;) {
    const folder = fs.realpathSync.native(dirname(at));
    at = join(folder, basename(at));
    if ([`/proc/${process.pid}/fd`, "/dev/fd"].includes(folder)) return Number(basename(at));
    if (folder.startsWith("/proc/")) return at;
    const found = fs.lstatSync(at, { throwIfNoEntry: false });
    if (found?.isSymbolicLink() !== true) {
      requireTrusted(owners, found ?? fs.statSync(folder));
      return at;
    }
    owners.push(found.uid);
    const next = fs.readlinkSync(at);
    at = isAbsolute(next) ? next : `${folder}/${next}`;
  }
  throw new TextError("its links form a loop");
}

/** Otherwise the user who owns a directory could have root overwrite any file, and hand it over. */
function requireTrusted(linkOwners: readonly number[], target: Stats): void {
  if (linkOwners.every((uid) => [0, process.geteuid?.(), target.uid].includes(uid))) return;
  throw new TextError("it is another user's link to a file that is not that user's");
}

type Staged = Pick<StagedFile, "commit" | typeof Symbol.dispose>;

function streamed(target: string | number, content: Buffer): StagedFile {
  if (typeof target === "number") fs.fstatSync(target);
  else fs.accessSync(target, constants.W_OK);
  const commit = (): void => {
    const fd = typeof target === "number" ? target : fs.openSync(target, "a");
    try {
      for (let at = 0; at < content.length;) at += writeSome(fd, content.subarray(at));
    } finally {
      if (fd !== target) fs.closeSync(fd);
    }
  };
  return { state: "stream", commit, [Symbol.dispose]: () => undefined };
}

/** A pipe may be non-blocking and full. */
function writeSome(fd: number, bytes: Buffer): number {
  try {
    return fs.writeSync(fd, bytes);
  } catch (error) {
    if (readFailure(error) !== "EAGAIN") throw error;
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 5);
    return 0;
  }
}

/** Without `content`, it only applies the settings. */
function inPlace(path: string, content: Buffer | undefined, settings: FileSettings): Staged {
  requireApplicable(fs.statSync(path), settings);
  const access = content === undefined ? constants.O_RDONLY : constants.O_WRONLY;
  const fd = fs.openSync(path, access | constants.O_NOFOLLOW);
  return {
    commit: () => {
      apply(fd, settings);
      if (content !== undefined) overwrite(fd, content);
    },
    [Symbol.dispose]: () => {
      fs.closeSync(fd);
    },
  };
}

/** Checks the permission while staging, so that a dry run reports the failure. */
function requireApplicable({ uid, mode }: Stats, settings: FileSettings): void {
  const user = process.geteuid?.() ?? 0;
  const changesMode = (settings.mode ?? mode & 0o7777) !== (mode & 0o7777);
  if (user !== 0 && ((settings.uid ?? uid) !== uid || (changesMode && uid !== user))) {
    throw new AttributeError("EPERM");
  }
}

/** Writes the bytes beyond the old length first, so that a full disk leaves the old content. */
function overwrite(fd: number, content: Buffer): void {
  const { size, mode } = fs.fstatSync(fd);
  const write = (from: number, to: number): void => {
    for (let at = from; at < to;) at += fs.writeSync(fd, content, at, to - at, at);
  };
  try {
    write(size, content.length);
  } catch (error) {
    fs.ftruncateSync(fd, size);
    throw error;
  }
  write(0, Math.min(size, content.length));
  fs.ftruncateSync(fd, content.length);
  // Writing clears the set-user-ID and set-group-ID bits.
  if (process.geteuid?.() === fs.fstatSync(fd).uid) apply(fd, { mode: mode & 0o7777 });
  fs.fsyncSync(fd);
}

/** Undefined if the file has another hard link, or its directory or owner prevents this. */
function replacingIfPossible(
  path: string,
  content: Buffer,
  old: Stats,
  settings: FileSettings,
): Staged | undefined {
  if (old.nlink > 1) return undefined;
  try {
    return replacing(path, content, settings);
  } catch (error) {
    const isDenied = ["EACCES", "EPERM", "EROFS"].includes(readFailure(error));
    if (isDenied || error instanceof AttributeError) return undefined;
    throw error;
  }
}

function replacing(path: string, content: Buffer, settings: FileSettings): Staged {
  const [folder, prefix] = [dirname(path), `${companionName(path)}.new-`];
  const unfinished = join(folder, `${prefix}${process.pid}`);
  const discard = (): void => {
    fs.rmSync(unfinished, { force: true });
  };
  removeAbandoned(folder, prefix);
  const fd = fs.openSync(unfinished, "wx", 0o600);
  try {
    apply(fd, { ...settings, mode: 0o600 });
    copyAttributes(path, fd);
    fs.fchmodSync(fd, 0o600);
    fs.writeFileSync(fd, content);
    apply(fd, settings);
    fs.fsyncSync(fd);
  } catch (error) {
    discard();
    throw error;
  } finally {
    fs.closeSync(fd);
  }
  const commit = (): void => {
    try {
      fs.renameSync(unfinished, path);
    } catch (error) {
      // A file that is itself a mount point, as in a container, cannot be replaced.
      if (readFailure(error) !== "EBUSY") throw error;
      using staged = inPlace(path, content, settings);
      staged.commit();
    }
    if (mayRead(folder)) sync(folder);
  };
  return { commit, [Symbol.dispose]: discard };
}

/** Changes only what differs, so that keeping an attribute needs no permission. */
function apply(fd: number, settings: FileSettings): void {
  const found = fs.fstatSync(fd);
  const { uid = found.uid, gid = found.gid, mode } = settings;
  try {
    if (uid !== found.uid || gid !== found.gid) fs.fchownSync(fd, uid, gid);
    if (mode !== undefined && mode !== (found.mode & 0o7777)) fs.fchmodSync(fd, mode);
  } catch (error) {
    throw new AttributeError(readFailure(error));
  }
}

/** ACLs, SELinux labels and other extended attributes, for which Node.js has no calls. */
function copyAttributes(path: string, to: number): void {
  let from: number | undefined;
  try {
    from = fs.openSync(path, constants.O_RDONLY | constants.O_NOFOLLOW);
    const flags = ["--attributes-only", "--preserve=all", "--no-preserve=ownership,timestamps"];
    // Pass descriptors, so that neither path can be swapped for another file in the meantime.
    execFileSync("/bin/cp", [...flags, "/proc/self/fd/3", "/proc/self/fd/4"], {
      stdio: ["ignore", "ignore", "ignore", from, to],
      env: {},
      timeout: 5_000,
    });
  } catch {
    // The file is new, or this is not GNU's cp.
  } finally {
    if (from !== undefined) fs.closeSync(from);
  }
}

/** Removes the temporary files of killed writers, which contain plaintext. */
function removeAbandoned(folder: string, prefix: string): void {
  for (const name of mayRead(folder) ? fs.readdirSync(folder) : []) {
    const pid = Number(name.slice(prefix.length));
    if (name.startsWith(prefix) && (pid === process.pid || !isRunning(pid))) {
      fs.rmSync(join(folder, name), { force: true });
    }
  }
}

function mayRead(path: string): boolean {
  try {
    fs.closeSync(fs.openSync(path, constants.O_RDONLY));
    return true;
  } catch {
    return false;
  }
}

function isRunning(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch (error) {
    return readFailure(error) === "EPERM";
  }
}
