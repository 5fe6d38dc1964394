// A transfer: compare, show the plan, write, and compare again. The plan comes from what the
// destination holds now, so running an interrupted transfer again finishes it.
import type { Entry } from "../../base/import-plan.ts";
import { showProgress } from "../../base/progress.ts";
import { oneLine, printErr } from "../../base/terminal.ts";
import { confirmPlan, type PlanOptions } from "../core/input.ts";
import type { Output } from "../core/output.ts";
import { forEach } from "./pacer.ts";
import {
  TransferError,
  type Comparison,
  type Contents,
  type Destination,
  type Write,
} from "./secrets.ts";

export interface TransferOptions extends PlanOptions {
  readonly existing: "fail" | "skip" | "overwrite";
  readonly skipInvalid?: true;
}

/** In the order of the plan: what needs attention is last, next to the prompt. */
const actions = ["unchanged", "create", "update", "skip", "note", "conflict", "invalid"] as const;
/** Before a prompt. `--dry-run` lists all. */
const maxListedCreations = 50;
/** These cannot be changed once a secret exists. */
const fixedParts = ["ARN", "dates"];

export async function transfer(
  contents: Contents,
  destination: Destination,
  options: TransferOptions,
): Promise<Output> {
  const { entries, writes } = await plan(contents, destination, options);
  const obstacle = obstacleIn(entries, options);
  if (options.dryRun === true) {
    const text = `${planText(entries, Infinity)}\n${obstacle?.hint ?? ""}`;
    return { json: planJson(entries), text, isFailure: obstacle !== undefined };
  }
  const text = planText(entries, maxListedCreations);
  if (obstacle !== undefined || writes.length === 0) printErr(`${text}\n`);
  else await confirmPlan(text, options);
  if (obstacle !== undefined) throw obstacle;
  await write(writes, destination);
  const mismatches = await verify(writes, destination);
  const verified = writes.length - mismatches.length;
  const summary = `Wrote ${secretsText(writes.length)}; ${verified} read back as in the source.`;
  return {
    json: { ...planJson(entries), Verified: verified, Mismatches: mismatches.map(entryJson) },
    text: [
      ...mismatches.map((entry) => entryText(entry, "mismatch")),
      writes.length === 0 ? "Nothing to write." : summary,
    ].join("\n"),
    isFailure: mismatches.length > 0,
  };
}

async function plan(
  contents: Contents,
  destination: Destination,
  { existing }: TransferOptions,
): Promise<{ entries: readonly Entry[]; writes: readonly Write[] }> {
  using progress = showProgress("Planning", contents.secrets.length);
  const planned = new Map<string, Entry>();
  const [seen, repeated] = [new Set<string>(), new Set<string>()];
  for (const { name } of contents.secrets) (seen.has(name) ? repeated : seen).add(name);
  const writes: Write[] = [];
  await forEach(contents.secrets, async (secret) => {
    const found: Comparison = repeated.has(secret.name)
      ? { state: "invalid", reason: "the source has two secrets of this name" }
      : await destination.compare(secret);
    const entry = { name: secret.name, ...decide(found, existing) };
    planned.set(secret.name, entry);
    if (entry.action === "create" || entry.action === "update") writes.push({ secret, found });
    progress.advance();
  });
  writes.sort((one, other) => byName(one.secret, other.secret));
  const findings = (await destination.check?.(writes)) ?? [];
  for (const { action, name } of findings) if (action === "invalid") planned.delete(name);
  return {
    entries: [...planned.values(), ...contents.entries, ...findings],
    writes: writes.filter(({ secret }) => planned.has(secret.name)),
  };
}

function decide(found: Comparison, existing: TransferOptions["existing"]): Omit<Entry, "name"> {
  if (found.state === "absent") return { action: "create" };
  if (found.state === "invalid") return { action: "invalid", detail: found.reason };
  if (found.differences.length === 0) return { action: "unchanged" };
  if (found.isPartial === true) return { action: "update", detail: "adds its remaining versions" };
  const detail = `exists and differs in ${found.differences.join(", ")}`;
  if (existing === "fail") return { action: "conflict", detail };
  if (existing === "skip") return { action: "skip", detail };
  const kept = found.differences.filter((part) => fixedParts.includes(part));
  if (kept.length === 0) return { action: "update", detail };
  const action = kept.length === found.differences.length ? "skip" : "update";
  return { action, detail: `${detail}; keeps its ${kept.join(" and ")}` };
}

/** Why nothing may be written, if so. */
export function obstacleIn(
  entries: readonly Entry[],
  { skipInvalid }: Pick<TransferOptions, "skipInvalid">,
): TransferError | undefined {
  const has = (action: Entry["action"]): boolean => entries.some((each) => each.action === action);
  const hints = [
    has("conflict") && "Resolve the conflicts with --existing skip or --existing overwrite.",
    has("invalid") && !skipInvalid && "Correct the invalid entries, or use --skip-invalid.",
  ].filter((hint) => hint !== false);
  return hints.length === 0 ? undefined : new TransferError("Nothing was written", hints.join(" "));
}

async function write(writes: readonly Write[], destination: Destination): Promise<void> {
  try {
    using progress = showProgress("Writing", writes.length);
    await destination.write(writes, (done) => {
      progress.update(done);
    });
  } catch (error) {
    printErr("The transfer is incomplete. Run the same command again to resume it.\n");
    throw error;
  }
}

async function verify(writes: readonly Write[], destination: Destination): Promise<Entry[]> {
  using progress = showProgress("Comparing", writes.length);
  const mismatches: Entry[] = [];
  await forEach(writes, async ({ secret, found }) => {
    const detail = mismatchOf(found, await destination.compare(secret));
    if (detail !== undefined) mismatches.push({ action: "conflict", name: secret.name, detail });
    progress.advance();
  });
  return mismatches.sort(byName);
}

function mismatchOf(before: Comparison, after: Comparison): string | undefined {
  if (after.state === "absent") return "it is missing";
  if (after.state === "invalid") return after.reason;
  const parts = after.differences.filter(
    (part) => before.state === "absent" || !fixedParts.includes(part),
  );
  return parts.length === 0 ? undefined : `differs in ${parts.join(", ")}`;
}

function byName(one: { readonly name: string }, other: { readonly name: string }): number {
  return Number(one.name > other.name) - Number(one.name < other.name);
}

function withAction(entries: readonly Entry[], action: Entry["action"]): Entry[] {
  return entries.filter((entry) => entry.action === action).sort(byName);
}

function planText(entries: readonly Entry[], maxCreations: number): string {
  const groups = actions.map((action) => [action, withAction(entries, action)] as const);
  const lines = groups.flatMap(([action, group]) => {
    if (action === "unchanged") return [];
    const shown = action === "create" ? group.slice(0, maxCreations) : group;
    const rest = { action, name: `and ${group.length - shown.length} more; --dry-run lists all` };
    return [...shown, ...(shown.length < group.length ? [rest] : [])].map((one) => entryText(one));
  });
  const counts = groups
    .filter(([action, group]) => action !== "note" && group.length > 0)
    .map(([action, group]) => `${group.length} ${countWords[action] ?? action}`);
  return [...lines, `Plan: ${counts.join(", ") || "the source has no secrets"}.`].join("\n");
}

const countWords: Partial<Record<Entry["action"], string>> = {
  create: "to create",
  update: "to update",
  skip: "skipped",
  conflict: "in conflict",
};

export function entryText({ action, name, detail }: Entry, label: string = action): string {
  return oneLine(`${label.padEnd(9)}${name}${detail === undefined ? "" : `: ${detail}`}`);
}

function entryJson({ action, name, detail }: Entry): object {
  return { Action: action, Name: name, Detail: detail };
}

export function planJson(entries: readonly Entry[]): Record<string, unknown> {
  return { Plan: actions.flatMap((action) => withAction(entries, action).map(entryJson)) };
}

export function secretsText(count: number): string {
  return `${count} secret${count === 1 ? "" : "s"}`;
}
