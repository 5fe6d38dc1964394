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
  currentOf,
  type Secret,
} from "./secrets.ts";
import { keyChanges, merged } from "./keys.ts";
import { type End, endText } from "../core/ends.ts";
import { byName } from "../../base/objects.ts";

export interface TransferOptions extends PlanOptions {
  readonly existing: "fail" | "skip" | "overwrite" | "merge";
  readonly skipInvalid?: true;
}

/** In the order of the plan: what needs attention is last, next to the prompt. */
const actions = ["unchanged", "create", "update", "skip", "note", "conflict", "invalid"] as const;
/** Before a prompt. `--dry-run` lists all. */
const maxListedCreations = 50;
/** These cannot be changed once a secret exists. */
const fixedParts = ["ARN", "dates"];

export interface Ends {
  readonly Source: End;
  readonly Destination: End;
}

export async function transfer(
  contents: Contents,
  destination: Destination,
  ends: Ends,
  options: TransferOptions,
): Promise<Output> {
  const { entries, writes } = await plan(contents, destination, options);
  const obstacle = obstacleIn(entries, options);
  const json = { ...ends, ...planJson(entries) };
  if (options.dryRun === true) {
    const text = `${endsText(ends)}\n${planText(entries, Infinity)}\n${obstacle?.hint ?? ""}`;
    return { json, text, isFailure: obstacle !== undefined };
  }
  const text = `${endsText(ends)}\n${planText(entries, maxListedCreations)}`;
  if (obstacle !== undefined || writes.length === 0) printErr(`${text}\n`);
  else await confirmPlan(text, options);
  if (obstacle !== undefined) throw obstacle;
  await write(writes, destination);
  const { mismatches, unverified } = await verify(writes, destination);
  const verified = writes.length - mismatches.length - unverified.length;
  const summary = `Wrote ${secretsText(writes.length)}; ${verified} read back as in the source.`;
  const invalid = withAction(entries, "invalid").length;
  return {
    json: {
      ...json,
      Verified: verified,
      Mismatches: mismatches.map(entryJson),
      Unverified: unverified.map(entryJson),
    },
    text: [
      ...unverified.map((entry) => entryText(entry)),
      ...mismatches.map((entry) => entryText(entry, "mismatch")),
      (writes.length === 0 ? "Nothing to write." : summary) +
        (invalid > 0 ? ` Left out ${invalid} invalid.` : ""),
    ].join("\n"),
    isFailure: mismatches.length > 0,
  };
}

export function endsText({ Source, Destination }: Ends): string {
  return `From:    ${endText(Source)}\nTo:      ${endText(Destination)}`;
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
  await forEach(contents.secrets, async (whole) => {
    const { name } = whole;
    progress.advance();
    if (repeated.has(name)) {
      planned.set(name, {
        name,
        action: "invalid",
        detail: "the source has two secrets of this name",
      });
      return;
    }
    const { secret: fitted, notes } = await destination.fit(whole);
    for (const note of notes) contents.report("note", name, note);
    const { secret, found } = await comparedFor(fitted, destination, existing);
    const entry = { name, ...decide({ secret, found }, existing) };
    planned.set(name, entry);
    if (entry.action !== "create" && entry.action !== "update") return;
    writes.push({
      secret,
      found: found.state === "present" ? { ...found, value: undefined } : found,
    });
  });
  writes.sort((one, other) => byName(one.secret, other.secret));
  const findings = (await destination.check?.(writes)) ?? [];
  for (const { action, name } of findings) if (action === "invalid") planned.delete(name);
  return {
    entries: [...planned.values(), ...contents.entries, ...findings],
    writes: writes.filter(({ secret }) => planned.has(secret.name)),
  };
}

/** With `merge`, the secret to write depends on what is there. */
async function comparedFor(
  secret: Secret,
  destination: Destination,
  existing: TransferOptions["existing"],
): Promise<Write> {
  const found = await destination.compare(secret);
  const differs =
    found.state === "present" && found.differences.length > 0 && found.isPartial !== true;
  if (existing !== "merge" || !differs) return { secret, found };
  const both = merged(found.value, secret);
  if (both === undefined) {
    return {
      secret,
      found: {
        state: "invalid",
        reason: "it exists with another value, and only JSON objects can be merged",
      },
    };
  }
  const again = await destination.compare(both);
  // The write must still find the version that was merged.
  return {
    secret: both,
    found: again.state === "present" ? { ...again, version: found.version } : again,
  };
}

function decide(
  { secret, found }: Write,
  existing: TransferOptions["existing"],
): Omit<Entry, "name"> {
  if (found.state === "absent") return { action: "create" };
  if (found.state === "invalid") return { action: "invalid", detail: found.reason };
  if (found.differences.length === 0) return { action: "unchanged" };
  if (found.isPartial === true) return { action: "update", detail: "adds its remaining versions" };
  const differs = `exists and differs in ${found.differences.join(", ")}`;
  if (existing === "skip") return { action: "skip", detail: differs };
  const losses = found.differences.includes("value") ? lossesOf(secret, found) : [];
  if (existing === "fail") {
    return {
      action: "conflict",
      detail: [differs, ...losses.map((loss) => `overwriting ${loss}`)].join("; "),
    };
  }
  const kept = found.differences.filter((part) => fixedParts.includes(part));
  const keeps = kept.length === 0 ? [] : [`keeps its ${kept.join(" and ")}`];
  const action = kept.length === found.differences.length ? "skip" : "update";
  return { action, detail: [differs, ...losses, ...keeps].join("; ") };
}

function lossesOf(
  secret: Secret,
  { value, writtenAt = 0 }: Comparison & { state: "present" },
): string[] {
  const isOlder = (currentOf(secret)?.createdAt ?? Infinity) < writtenAt;
  return [
    ...keyChanges(value, secret),
    ...(isOlder ? ["replaces a newer value with an older one"] : []),
  ];
}

/** Why nothing may be written, if so. */
export function obstacleIn(
  entries: readonly Entry[],
  { skipInvalid }: Pick<TransferOptions, "skipInvalid">,
): TransferError | undefined {
  const has = (action: Entry["action"]): boolean => entries.some((each) => each.action === action);
  const hints = [
    has("conflict") && "Resolve the conflicts with --existing skip, overwrite or merge.",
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

async function verify(
  writes: readonly Write[],
  destination: Destination,
): Promise<{ mismatches: Entry[]; unverified: Entry[] }> {
  using progress = showProgress("Comparing", writes.length);
  const [mismatches, unverified] = [[] as Entry[], [] as Entry[]];
  await forEach(writes, async ({ secret, found }) => {
    const { name } = secret;
    const after = await destination.compare(secret);
    const detail = mismatchOf(found, after);
    // Its new policy or tags can deny the read, and the write was acknowledged.
    if (after.state === "invalid" && after.isDenied === true) {
      unverified.push({
        action: "note",
        name,
        detail: "it is written, but its policy or tags keep you from reading it back",
      });
    } else if (detail !== undefined) mismatches.push({ action: "conflict", name, detail });
    progress.advance();
  });
  return { mismatches: mismatches.sort(byName), unverified: unverified.sort(byName) };
}

function mismatchOf(before: Comparison, after: Comparison): string | undefined {
  if (after.state === "absent") return "it is missing";
  if (after.state === "invalid") return after.reason;
  const parts = after.differences.filter(
    (part) => before.state === "absent" || !fixedParts.includes(part),
  );
  return parts.length === 0 ? undefined : `differs in ${parts.join(", ")}`;
}

function withAction(entries: readonly Entry[], action: Entry["action"]): Entry[] {
  return entries.filter((entry) => entry.action === action).sort(byName);
}

function planText(entries: readonly Entry[], maxCreations: number): string {
  const groups = actions.map((action) => [action, withAction(entries, action)] as const);
  const lines = groups.flatMap(([action, group]) => {
    if (action === "unchanged") return [];
    const listed = action === "create" ? group.slice(0, maxCreations) : group;
    const rest = { action, name: `and ${group.length - listed.length} more; --dry-run lists all` };
    return [...listed, ...(listed.length < group.length ? [rest] : [])].map((one) =>
      entryText(one),
    );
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
