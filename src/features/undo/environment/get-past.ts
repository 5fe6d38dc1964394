// GetPastEnvironment returns an environment as it was, with the definition, the includes and the
// references of that time. A value that cannot be given exactly is named, and never guessed.
import { quotedCommand } from "../../../contract/commands/remedy.ts";
import type { ResponseOf } from "../../../contract/operations.ts";
import type { SecretRecord } from "../../../core/secrets/secret.ts";
import type { Handler } from "../../../core/services/operation-call.ts";
import {
  findMissingFolders,
  ownFolder,
  type Version,
  formatOrigin,
  type Variable,
} from "../../environments/api.ts";
import type { Readability } from "./past-access.ts";
import {
  describeHidden,
  findFolder,
  recordOf,
  revealName,
  revealSetting,
} from "./past-variables.ts";
import { withTimeline } from "./requests.ts";
import { findObstacles } from "./restore-obstacles.ts";
import { present, type Moment, type Timeline } from "./timeline.ts";

type PastVariable = NonNullable<ResponseOf<"GetPastEnvironment">["variables"]>[number];
type Missing = Required<Pick<PastVariable, "missing" | "problem">>;

const fromBackup = `Bring it back with ${quotedCommand("backup restore-secret")}.`;

const problems: Record<Exclude<Readability, "readable">, (secret: string) => string> = {
  denied: (secret) => `You may not read ${secret} as it was.`,
  deleted: (secret) =>
    `${secret} has been deleted since. Bring it back with ${quotedCommand("secret restore", secret)}.`,
  undecryptable: (secret) =>
    `That version of ${secret} cannot be decrypted. Its key may be disabled.`,
  pruned: (secret) => `That version of ${secret} is no longer stored. ${fromBackup}`,
  purged: (secret) => `${secret} has been deleted permanently since. ${fromBackup}`,
};

export const getPastEnvironment: Handler<"GetPastEnvironment"> = (call, request) =>
  withTimeline(call, request, async (timeline, target) => {
    const { at = present, view = "settings", deleteNew = false } = request;
    const now = await timeline.outline(target, present);
    const then = at === present ? now : await timeline.outline(target, at);
    const { snapshot } = then.outline;
    const common = {
      isDefined: ownFolder(snapshot).definition !== undefined,
      gaps: [
        ...new Set([
          ...describeHidden(timeline, then, now),
          ...describeDoubts(timeline, then, view),
        ]),
      ],
    };
    if (view === "restore") {
      return { ...common, ...(await findObstacles(timeline, target, { then, now, deleteNew })) };
    }
    const isEmpty = common.gaps.length === 0 && findMissingFolders(snapshot).length > 0;
    const gaps = isEmpty ? ["A folder that it included was empty then."] : common.gaps;
    return { ...common, gaps, variables: listVariables(timeline, then, view) };
  });

/** Names the secrets whose state is not certain, unless one of their variables will say that. */
function describeDoubts(
  timeline: Timeline,
  { at, state }: Moment,
  view: string,
): readonly string[] {
  const { access } = timeline;
  const doubts = timeline.lifelinesIn(state).flatMap((lifeline) => {
    const { existed, isEstimate, unknownReason } = lifeline.stateAt(at);
    const isListed = existed && lifeline.record.definition === undefined && view !== "restore";
    const isUnknown = unknownReason !== undefined || (isEstimate && !isListed);
    if (!isUnknown || access.visibilityOf(lifeline) === "hidden") return [];
    return describeUnknown(lifeline.record.name, unknownReason);
  });
  const lost = state.lostDefinitions.map((each) =>
    access.isVisible(each)
      ? `That version of ${each.name} is no longer stored.`
      : "The definition of an included folder is no longer stored.",
  );
  return [...doubts, ...lost];
}

function describeUnknown(secret: string, reason = "its records begin later"): string {
  return `The state of ${secret} at that time is unknown, because ${reason}.`;
}

function listVariables(timeline: Timeline, moment: Moment, view: string): readonly PastVariable[] {
  const { outline, state } = moment;
  const variables: PastVariable[] = [];
  const unnamed = new Set(outline.opaqueSecrets.flatMap((name) => state.seen.get(name) ?? []));
  for (const variable of outline.variables.values()) {
    if (revealName(timeline, moment, variable)) {
      variables.push(describeVariable(timeline, moment, variable, view));
    } else unnamed.add(recordOf(moment, variable));
  }
  for (const record of [...unnamed].filter((each) => timeline.access.isVisible(each))) {
    const name = record.name.slice(findFolder(record.name, moment).length);
    variables.push({ name, origin: record.name, ...findMissing(timeline, moment, record) });
  }
  return variables.sort((one, other) => (String(one.name) < String(other.name) ? -1 : 1));
}

function describeVariable(
  timeline: Timeline,
  moment: Moment,
  variable: Variable,
  view: string,
): PastVariable {
  const row = { name: variable.name, origin: formatOrigin(variable) };
  const missing = findMissing(timeline, moment, recordOf(moment, variable));
  if (missing !== undefined) return { ...row, ...missing };
  const setting = revealSetting(timeline, moment, variable);
  return { ...row, setting, ...(view === "values" && resolve(timeline, moment, variable)) };
}

/** The chain is in the order of its references, so only readable values lead to a missing one. */
function resolve(timeline: Timeline, moment: Moment, variable: Variable): PastVariable {
  const { outline, state } = moment;
  for (const link of outline.chainOf(variable.name).values()) {
    const { name, reference, versionId, isOpen } = link;
    const record = state.seen.get(name);
    const missing = record && findMissing(timeline, moment, record, reference);
    if (missing !== undefined) return missing;
    if (record !== undefined && isOpen) timeline.access.quote(record, versionId);
    const [outside] = link.undeclared;
    if (outside !== undefined) {
      const problem = `${name} refers to ${outside}, which the environment had not declared then.`;
      return { missing: "unresolved", problem };
    }
  }
  const outcome = outline.outcomeOf(variable.name);
  if (outcome instanceof Error) {
    return { missing: "unresolved", problem: outcome.message.replace(/\.?$/, ".") };
  }
  if (outcome === undefined) {
    return { missing: "denied", problem: problems.denied(`all that ${variable.name} refers to`) };
  }
  return typeof outcome === "string" ? { secretString: outcome } : { secretBinary: outcome };
}

function findMissing(
  { access }: Timeline,
  { at }: Moment,
  record: SecretRecord,
  version?: Version,
): Missing | undefined {
  const readability = access.isVisible(record) ? access.judge(record, version) : "denied";
  if (readability !== "readable") {
    return { missing: readability, problem: problems[readability](record.name) };
  }
  const { isEstimate, unknownReason } = access.lifelineOf(record).stateAt(at);
  if (!isEstimate) return undefined;
  return { missing: "unknown", problem: describeUnknown(record.name, unknownReason) };
}
