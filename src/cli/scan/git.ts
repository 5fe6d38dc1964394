// The files that the index or some commits add or change. They are read whole from Git's objects: a
// diff would omit binary and UTF-16 files, and cut multi-line values.
import { spawn, spawnSync } from "node:child_process";
import { resolve as resolvePath } from "node:path";
import { readFailure, TextError } from "../../base/text-file.ts";
import type { Gap } from "../../features/scan/shared/load-values.ts";
import { UsageError } from "../core/errors.ts";
import type { Exclusion, Input } from "./inputs.ts";

interface GitObject {
  readonly id: string;
  readonly name: string;
  readonly commit: string | undefined;
}

const rawDiff = ["--raw", "-z", "--no-abbrev", "--no-renames", "--no-relative"];
/** A push sends the real commits, whatever "git replace" or a graft shows in their place. */
const env = { ...process.env, GIT_NO_REPLACE_OBJECTS: "1", GIT_GRAFT_FILE: "" };
const maxListBytes = 128 * 2 ** 20;
/** Objects are fetched together up to this size. A larger one is streamed. */
const batchBytes = 8 * 2 ** 20;

export function stagedObjects(): (GitObject | Gap)[] {
  // Outside a repository, "git diff" would only complain about its options.
  git(["rev-parse", "--git-dir"]);
  return objectsIn(git(["diff", "--cached", ...rawDiff]));
}

/** Of one commit or a range, or else of all history. */
export function committedObjects(revision: string | undefined): (GitObject | Gap)[] {
  const chosen =
    revision === undefined ? ["--all", ...stashes()] : ["--no-walk", "--end-of-options", revision];
  const commits = git(["rev-list", "--reverse", ...chosen, "--"]).toString();
  if (commits === "") {
    const kind = endsAtHead(revision) ? "skipped" : "failed";
    return [{ kind, name: revision ?? "history", reason: "no commits" }];
  }
  const options = ["--stdin", "-r", "-m", "--root", "--always", ...rawDiff, "--", ":/"];
  const objects = objectsIn(git(["diff-tree", ...options], commits));
  if (isCutShort(revision)) {
    objects.push({
      kind: "failed",
      name: "older commits",
      reason: "shallow clone; run git fetch --unshallow",
    });
  }
  return revision === undefined ? [...objects, ...annotatedTags()] : objects;
}

/** In a shallow clone, a commit whose parents were not fetched looks like the first one. */
function isCutShort(revision: string | undefined): boolean {
  if (!git(["rev-parse", "--is-shallow-repository"]).includes("true")) return false;
  if (revision?.includes("..") !== true) return revision === undefined;
  return git(["rev-list", "--max-parents=0", "--end-of-options", revision, "--"]).length > 0;
}

/** Only the newest has a reference. */
function stashes(): string[] {
  const listed = git(["rev-list", "--walk-reflogs", "--ignore-missing", "refs/stash", "--"]);
  return listed.toString().split("\n").filter(Boolean);
}

/** An empty `main..HEAD` means that nothing is new. Any other empty range is probably reversed. */
function endsAtHead(revision = ""): boolean {
  const [, end] = /\.\.(.*)$/.exec(revision) ?? [];
  if (end === undefined) return false;
  const ids = git(["rev-parse", `${end || "HEAD"}^{commit}`, "HEAD"]).toString();
  return new Set(ids.trim().split("\n")).size === 1;
}

function annotatedTags(): GitObject[] {
  const refs = git(["for-each-ref", "--format=%(objecttype) %(objectname)"]).toString();
  return Array.from(refs.matchAll(/^tag (\w+)$/gm), ([, id = ""]) => ({
    id,
    name: "(tag message)",
    commit: id,
  }));
}

/** Parses commit IDs, and `:mode mode id id status` followed by a path. Drops repeats. */
function objectsIn(diff: Buffer): (GitObject | Gap)[] {
  const objects = new Map<string, GitObject | Gap>();
  let commit: string | undefined;
  for (const match of diff.toString().matchAll(/:\d+ (\d+) \w+ (\w+) \w+\0([^\0]*)\0|(\w+)\0/g)) {
    commit = match[4] ?? commit;
    const [, mode, id = commit ?? "", name = "(commit message)"] = match;
    if (mode === "160000") objects.set(name, { kind: "skipped", name, reason: "submodule" });
    else if (mode !== "000000" && !objects.has(id + name)) {
      objects.set(id + name, { id, name, commit });
    }
  }
  return [...objects.values()];
}

export function* gitInputs(
  listed: readonly (GitObject | Gap)[],
  isExcluded: Exclusion,
): Generator<Input | Gap> {
  const objects: GitObject[] = [];
  for (const each of listed) {
    if (isExcluded(each.name)) yield { kind: "skipped", name: each.name, reason: "excluded" };
    else if ("kind" in each) yield each;
    else objects.push(each);
  }
  const sizes = catFile("--batch-check", objects).toString().split("\n").map(Number);
  let [batch, bytes] = [[] as GitObject[], 0];
  for (const [at, object] of objects.entries()) {
    const size = sizes[at] ?? NaN;
    // A missing object has no size, and fails when it is streamed.
    if (size <= batchBytes) {
      batch.push(object);
      bytes += size;
    } else yield { ...object, chunks: streamed(object.id) };
    if (bytes < batchBytes) continue;
    yield* fetched(batch);
    [batch, bytes] = [[], 0];
  }
  yield* fetched(batch);
}

function* fetched(objects: readonly GitObject[]): Generator<Input> {
  let rest = catFile("--batch", objects);
  for (const object of objects) {
    const start = rest.indexOf("\n") + 1;
    const end = start + Number(rest.toString("latin1", 0, start));
    const from = object.id === object.commit ? rest.indexOf("\n\n") + 2 : start;
    yield { ...object, chunks: [rest.subarray(from, end)] };
    rest = rest.subarray(end + 1);
  }
}

async function* streamed(id: string): AsyncGenerator<Buffer> {
  const child = spawn("git", ["cat-file", "-p", id], { stdio: ["ignore", "pipe", "ignore"], env });
  const ended = new Promise((resolve) => child.once("close", resolve).once("error", resolve));
  yield* child.stdout;
  if ((await ended) !== 0) throw new TextError("Git cannot read the object");
}

function catFile(mode: string, objects: readonly GitObject[]): Buffer {
  return git(["cat-file", `${mode}=%(objectsize)`], objects.map(({ id }) => `${id}\n`).join(""));
}

/** The absolute form of a path that "git rev-parse" prints. */
export function gitPath(...words: string[]): string {
  return resolvePath(
    git(["rev-parse", ...words])
      .toString()
      .replace(/\n$/, ""),
  );
}

/** Throws `UsageError`. */
export function git(args: readonly string[], input = ""): Buffer {
  const { error, status, stdout, stderr } = spawnSync("git", args, {
    input,
    env,
    maxBuffer: maxListBytes,
  });
  if (error === undefined && status === 0) return stdout;
  const reason = error === undefined ? stderr.toString().trim() : readFailure(error);
  const advice = reason === "ENOBUFS" ? ". Scan fewer commits with --commit FROM..TO" : "";
  throw new UsageError(`Cannot run "git ${args[0] ?? ""}": ${reason}${advice}`);
}
