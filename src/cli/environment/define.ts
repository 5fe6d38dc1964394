// `env create` and `env update`. Each is one batch, which the server checks.
import type { Command } from "commander";
import { secretNameIn } from "../../base/arn.ts";
import { assert } from "../../base/assert.ts";
import { durationMs } from "../../base/time-text.ts";
import { oneLine } from "../../base/terminal.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import {
  definitionText,
  parseDefinition,
  type Definition,
} from "../../contract/environment-definition.ts";
import {
  extendDefinition,
  planDefinition,
  definitionChange,
} from "../../features/environments/shared/plan-definition.ts";
import type { Hazard } from "../../contract/hazards.ts";
import { planLines, planRows, type PlanLine } from "../changes/plan.ts";
import { type Change } from "../core/batches.ts";
import { CommandFailure, firstRemedies, HazardError, UsageError } from "../core/errors.ts";
import { confirmPlan, type ProposeOptions, mayPrompt } from "../core/input.ts";
import { printWarning, type Output } from "../core/output.ts";
import { labelOf } from "../run/project.ts";
import {
  emptyDefinition,
  fetchDefinitions,
} from "../../features/environments/shared/read-definitions.ts";
import { copyLike } from "./copy.ts";
import { definable, viewOf } from "./definitions.ts";
import { offerProposal, propose, sendProposal } from "../changes/propose.ts";
import { deleteOfflineCopies, openEnvironment } from "./regions.ts";
import type { Session } from "./session.ts";
import {
  sharesNeededBy,
  withShares,
  type PossibleShare,
} from "../../features/environments/shared/shares.ts";
import { offerShares, requireShares, shareLines, adviseShare } from "../changes/sharing.ts";
import { lockedOutIn } from "../../features/environments/shared/effect.ts";
import { consentTo, effectJson } from "../changes/effect.ts";
import { checkChanges, type Checked } from "../changes/check.ts";
import { setProtection } from "./protection.ts";

type Flag = "include" | "use" | "allow";

export type DefineOptions = ProposeOptions & {
  readonly share?: true;
  readonly like?: string;
  readonly offline?: string;
  readonly protect?: boolean;
  readonly requireReview?: boolean;
  readonly for?: number;
} & Readonly<Partial<Record<Flag | `remove${Capitalize<Flag>}`, readonly string[]>>>;

const fields = ["include", "uses", "allow"] as const;

export async function create(name: string, options: DefineOptions, self: Command): Promise<Output> {
  using session = await openEnvironment(await definable(name, "optional"), "write", self);
  if (options.like !== undefined) return await createLike(session, options.like, options, self);
  const { definition = emptyDefinition } = session;
  const added = await named(options.include, options.use, options.allow);
  const wanted = await extendDefinition(session, definition, added).catch(adviseShare(session));
  // A repeated command that adds no folder must not change which one wins.
  const { include } = wanted.include.length > definition.include.length ? wanted : definition;
  return await define(session, { ...wanted, include }, options, self);
}

async function createLike(
  session: Session,
  like: string,
  options: DefineOptions,
  self: Command,
): Promise<Output> {
  const { client, home } = session;
  const original = (await definable(like, "required")).folders.at(-1);
  assert(original !== undefined, "an environment has a folder");
  if (!(await fetchDefinitions(client, { prefix: original })).has(original)) {
    await (await import("../guesses/names.ts")).warnIfMistyped(client, original, self);
    throw new UsageError(`--like needs a defined environment, and you see none at ${original}`);
  }
  const added = await named(options.include);
  const extend = (copied: Definition): Promise<Definition> =>
    extendDefinition(session, copied, added).catch(adviseShare(session));
  const {
    json,
    text,
    unshared,
    isFailure = false,
  } = await copyLike(client, { original, copy: home }, { ...options, extend }, self);
  if (added.include.length > 0 && !options.dryRun) {
    await withShares(client, await offerShares(client, unshared, self), () => Promise.resolve());
  }
  return { json: { Folder: home, ...json }, text, isFailure };
}

export async function update(name: string, options: DefineOptions, self: Command): Promise<Output> {
  const added = await named(options.include, options.use, options.allow);
  const removed = await named(options.removeInclude, options.removeUse, options.removeAllow);
  const { offline, protect, requireReview } = options;
  if (options.for !== undefined && !requireReview) {
    throw new UsageError("--for goes with --require-review");
  }
  const entries = fields.flatMap((field) => [...added[field], ...removed[field]]);
  const changesDefinition = entries.length > 0 || offline !== undefined || options.share === true;
  if ((protect ?? requireReview) !== undefined) {
    const flags =
      protect === undefined
        ? "--require-review and --no-require-review"
        : "--protect and --no-protect";
    // Protection needs other rights than a definition, so one of the two could fail alone.
    if (options.propose) throw new UsageError(`${flags} cannot be proposed`);
    if (changesDefinition) {
      throw new UsageError(`${flags} need a command of their own`);
    }
    const environment = await definable(name, "required");
    using protectable = await openEnvironment(environment, "write", self, "manage");
    return await setProtection(protectable, options, self);
  }
  if (!changesDefinition) {
    throw new UsageError("Expected a change, such as --include FOLDER or --use SECRET");
  }
  using session = await openEnvironment(await definable(name, "required"), "write", self);
  const kept = { ...(session.definition ?? emptyDefinition) };
  if (offline !== undefined) kept.offline = offline === "off" ? undefined : offline;
  for (const field of fields) {
    const absent = removed[field].find((each) => !kept[field].includes(each));
    if (absent !== undefined) {
      throw new CommandFailure(
        "command_failed",
        `Nothing was changed: ${name} does not have ${absent} in "${field}"`,
        `Run ${quotedCommand("env show", name)} to see its definition.`,
      );
    }
    kept[field] = kept[field].filter((each) => !removed[field].includes(each));
  }
  return await define(
    session,
    await extendDefinition(session, kept, added).catch(adviseShare(session)),
    options,
    self,
  );
}

async function named(
  environments: readonly string[] = [],
  secrets: readonly string[] = [],
  allow: readonly string[] = [],
): Promise<Definition> {
  const include: string[] = [];
  for (const name of environments) include.push(...(await definable(name, "optional")).folders);
  return { include, uses: secrets.map((each) => secretNameIn(each)), allow };
}

async function define(
  session: Session,
  wanted: Definition,
  options: DefineOptions,
  self: Command,
): Promise<Output> {
  const { home, definition: before } = session;
  const secretString = definitionText(wanted);
  const problem = parseDefinition(home, secretString);
  if (typeof problem === "string") throw new UsageError(`Cannot define ${home}: ${problem}`);
  const isSame = before !== undefined && definitionText(before) === secretString;
  const shares = await sharesFor(session, wanted, options, self);
  const Shared = shares.map(({ source }) => source);
  const json = {
    ...viewOf(home, wanted),
    DryRun: options.dryRun === true,
    ...(options.share && { Shared }),
  };
  if (isSame) {
    const text = await shareOnly(session, shares, options, self);
    return { json: { ...json, Changed: false, LockedOut: [] }, text };
  }
  const { changes, remarks, hazards } = await planDefinition(session, wanted);
  const changed = differences(before ?? emptyDefinition, wanted);
  const submit = async (choices: DefineOptions): Promise<Output> => {
    const checked = await check(session, changes, choices).catch(adviseShare(session, wanted.uses));
    const { effect } = checked;
    const lockedOut = effect ? lockedOutIn(effect, { shares }) : [];
    const plan: Plan = {
      ...checked,
      changes,
      lines: [...planLines(changed), ...remarks.map(oneLine)],
      verbs: before ? ["Would update", "Updated"] : ["Would create", "Created"],
      hazards,
      needsConsent: mayPrompt(self) && shares.length > 0,
      shares: options.share && shares,
      isCreation: before === undefined,
    };
    const result = {
      ...json,
      Changed: !choices.propose,
      LockedOut: lockedOut,
      ...effectJson(effect),
    };
    if (choices.propose) {
      return propose(session, { ...plan, json: result }, { ...choices, yes: true }, self);
    }
    const text = await apply(session, plan, choices, self);
    return { json: result, text, rows: planRows(changed) };
  };
  if (options.propose) return submit(options);
  let output: Output;
  try {
    output = await submit(options);
  } catch (error) {
    if (error instanceof HazardError) adviseFlags(error, session, options);
    return submit({ ...options, ...(await offerProposal(error, session, changes, self)) });
  }
  if (!options.dryRun && offlineMs(wanted) < offlineMs(before)) {
    await deleteOfflineCopies(session.environment, self);
  }
  return output;
}

/** The table's remedies name other commands, although a flag of this one does the same. */
function adviseFlags(
  error: HazardError,
  { definition }: Session,
  { share }: { readonly share?: boolean | undefined },
): void {
  const codes = error.hazards.map(({ code }) => code);
  if (!share && codes.includes("reader_locked_out")) {
    firstRemedies.set(
      error,
      "To share its sources with everyone who has a grant on it, add --share.",
    );
  } else if (definition === undefined && codes.includes("environments_broken")) {
    firstRemedies.set(error, "Add any --use or --allow that is named above to this command.");
  }
}

/** The shares that `--share` makes before the change. */
async function sharesFor(
  session: Session,
  wanted: Definition,
  options: DefineOptions,
  self: Command,
): Promise<readonly PossibleShare[]> {
  const { client, home } = session;
  if (options.propose && options.share) {
    printWarning("A proposal shares nothing. Its approver is offered the share.", self);
  }
  if (options.propose ?? !options.share) return [];
  const finding = sharesNeededBy(client, home, [await definitionChange(session, wanted)]);
  const { missing, unused } = await finding.catch(adviseShare(session, wanted.uses));
  for (const each of unused) printWarning(`No value needs ${each}, so it is not shared.`, self);
  return requireShares(client, missing, self);
}

async function shareOnly(
  { client, environment }: Session,
  shares: readonly PossibleShare[],
  options: DefineOptions,
  self: Command,
): Promise<string> {
  if (shares.length === 0) return `Nothing to change in ${labelOf(environment)}.`;
  const plan = shareLines(shares, "Would share").join("\n");
  if (options.dryRun) return plan;
  if (mayPrompt(self)) await confirmPlan(plan, options);
  return withShares(client, shares, () => Promise.resolve(shareLines(shares, "Shared").join("\n")));
}

function offlineMs(definition: Definition | undefined): number {
  return durationMs(definition?.offline ?? "0s");
}

function differences(before: Definition, after: Definition): readonly PlanLine[] {
  return [...fields, "offline" as const].flatMap((action) => {
    const [was = "", now = ""] = [before, after].map((each) =>
      [each[action] ?? "off"].flat().join(", "),
    );
    return was === now ? [] : { action, name: now || "nothing", detail: was && `(was ${was})` };
  });
}

export async function check(
  session: Session,
  changes: readonly Change[],
  { propose: isProposal, protect }: DefineOptions,
): Promise<Checked> {
  if (isProposal) {
    const { effect } = await sendProposal(session, changes, { dryRun: true, withEffect: true });
    return { effect };
  }
  return checkChanges(session.client, changes, {
    protect,
    allow: session.environment.project?.allow,
  });
}

export interface Plan extends Checked {
  readonly changes: readonly Change[];
  readonly lines: readonly string[];
  readonly verbs: readonly [planned: string, done: string];
  readonly hazards?: readonly Hazard[];
  readonly needsConsent: boolean;
  readonly isCreation?: boolean;
  readonly shares?: readonly PossibleShare[] | undefined;
}

/** Returns what to print. */
export async function apply(
  { client, environment, home }: Session,
  { changes, verbs: [planned, done], needsConsent, ...plan }: Plan,
  options: DefineOptions,
  self: Command,
): Promise<string> {
  const { dryRun = false, yes = false } = options;
  const summary = (verb: string, shares = plan.shares ?? []): string =>
    [
      ...shareLines(shares, verb === done ? "Shared" : "Would share"),
      `${verb} the environment ${labelOf(environment)}.`,
    ].join("\n");
  const mustConfirm = needsConsent && !dryRun && !yes;
  const { shares, lines, writer } = await consentTo(
    client,
    { ...plan, changed: home, summary: summary(planned), mustConfirm },
    self,
  );
  if (!dryRun) await withShares(client, shares, () => writer.apply(changes));
  return [...lines, summary(dryRun ? planned : done, shares)].join("\n");
}
