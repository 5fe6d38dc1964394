// Unpacks the executable's files for the commands that run a node, because the system loads LevelDB
// and libsodium only from files. They go to PARENT/holdfast-code-UID/BUILD.
//
// Nothing on disk is trusted. Each start compares every file with the executable's own, replaces
// the ones that differ and deletes all others. A file appears by a rename, so two nodes may start
// concurrently, and the next start completes a folder that a crash has left half written.
import {
  accessSync,
  chmodSync,
  constants,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { dirname, isAbsolute, join } from "node:path";
import type { PackedFiles } from "./executable.ts";

/** A build's folder is deleted when no process has started from it for this long. */
const unusedMs = 7 * 24 * 3_600_000;

class UnpackError extends Error {
  override readonly name = "UnpackError";
}

/** The folders to try, in order. None of them is created, since HOME may be a data directory. */
export function unpackParents({ XDG_CACHE_HOME, HOME, TMPDIR }: NodeJS.ProcessEnv): string[] {
  const cache = HOME === undefined ? undefined : join(HOME, ".cache");
  const parents = [XDG_CACHE_HOME, cache, TMPDIR, "/var/tmp", "/tmp"];
  return parents.filter((each) => each !== undefined).filter((each) => isAbsolute(each));
}

/** Returns the package's folder, below the first suitable parent. Throws `UnpackError`. */
export function unpack(files: PackedFiles, parents: readonly string[]): string {
  const problems: string[] = [];
  for (const parent of parents) {
    try {
      return unpackBelow(realpathSync(parent), files);
    } catch (error) {
      const { code, message } = error as NodeJS.ErrnoException;
      if (code === undefined && !(error instanceof UnpackError)) throw error;
      problems.push(`${parent} (${code ?? message})`);
    }
  }
  throw new UnpackError(
    `This command must unpack the code of a node, and cannot use ${problems.join(", ")}. Set XDG_CACHE_HOME to a folder that only this user can write, on a file system without noexec.`,
  );
}

function unpackBelow(parent: string, files: PackedFiles): string {
  const user = process.geteuid?.();
  requireSafeAncestors(parent, user);
  const own = join(parent, `holdfast-code-${user}`);
  // A recursive mkdir would report a read-only file system as ENOENT.
  accessSync(parent, constants.W_OK);
  mkdirSync(own, { recursive: true, mode: 0o700 });
  const stats = lstatSync(own);
  if (!stats.isDirectory() || stats.uid !== user || (stats.mode & 0o022) !== 0) {
    throw new UnpackError(`another user could change ${own}`);
  }
  // The tools that root starts become the owner of the data, and load more code afterwards.
  chmodSync(own, user === 0 ? 0o755 : 0o700);
  const folder = join(own, files.id);
  const staging = mkdtempSync(join(own, "staging-"));
  try {
    requireExecutableMount(staging);
    restore(folder, staging, files);
  } finally {
    rmSync(staging, { recursive: true, force: true });
  }
  deleteUnusedBuilds(own);
  return folder;
}

/** A user who can rename a folder above the code can replace the code after it was compared. */
function requireSafeAncestors(folder: string, user: number | undefined): void {
  const { uid, mode } = lstatSync(folder);
  const isSticky = (mode & 0o1000) !== 0;
  if ((uid !== 0 && uid !== user) || ((mode & 0o022) !== 0 && !isSticky)) {
    throw new UnpackError(`another user could change ${folder}`);
  }
  if (user === 0 && (mode & 0o001) === 0) {
    throw new UnpackError(`the owner of a node's data could not enter ${folder}`);
  }
  if (dirname(folder) !== folder) requireSafeAncestors(dirname(folder), user);
}

function requireExecutableMount(staging: string): void {
  const probe = join(staging, "probe");
  writeFileSync(probe, "", { mode: 0o700 });
  try {
    accessSync(probe, constants.X_OK);
  } catch {
    throw new UnpackError("it is mounted with noexec");
  }
}

function restore(folder: string, staging: string, { paths, read }: PackedFiles): void {
  const files = new Set(paths.map((path) => join(folder, path)));
  const folders = new Set([folder]);
  for (const file of files) {
    for (let above = dirname(file); !folders.has(above); above = dirname(above)) folders.add(above);
  }
  // Sorting puts each folder before those that it contains.
  for (const each of [...folders].sort()) {
    if (lstatSync(each, { throwIfNoEntry: false })?.isDirectory() === false) rmSync(each);
    mkdirSync(each, { recursive: true });
    chmodSync(each, 0o755);
    for (const entry of readdirSync(each, { withFileTypes: true })) {
      const path = join(each, entry.name);
      const isExpected = entry.isFile() ? files.has(path) : folders.has(path);
      if (!isExpected) rmSync(path, { recursive: true, force: true });
    }
  }
  const now = new Date();
  utimesSync(folder, now, now);
  for (const path of paths) restoreFile(join(folder, path), read(path), staging);
}

function restoreFile(file: string, content: Buffer, staging: string): void {
  const stats = lstatSync(file, { throwIfNoEntry: false });
  const hasMode = stats !== undefined && (stats.mode & 0o7777) === 0o644;
  if (hasMode && stats.size === content.length && readFileSync(file).equals(content)) return;
  const staged = join(staging, "file");
  writeFileSync(staged, content);
  chmodSync(staged, 0o644);
  renameSync(staged, file);
}

function deleteUnusedBuilds(own: string): void {
  for (const path of readdirSync(own).map((name) => join(own, name))) {
    const usedAt = lstatSync(path, { throwIfNoEntry: false })?.mtimeMs ?? Infinity;
    if (Date.now() - usedAt > unusedMs) rmSync(path, { recursive: true, force: true });
  }
}
