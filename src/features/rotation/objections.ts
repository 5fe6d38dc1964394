// The one judgement of whether a rotation is safe. A set-up, its dry run, `rotation check`,
// `secret rotate`, `rotation retry`, the scheduler and `doctor` all get their objections from this
// file.
//
// An objection is a reason not to rotate now, such as a copy of the password in `job/URL`. What it
// stops depends on who set the login up:
//
// - If this release did, every objection fails the check and holds the scheduled rotation, until
//   its cause is removed or an operator accepts it.
// - Otherwise an upgrade must not end rotations that work today. The scheduler waits only where
//   0.7.0 did, and each finding keeps the verdict that it had there. The other objections are
//   marked as advisory, and `doctor` warns of them.
//
// The scheduler searches with the permissions of the rotation's owner, so an objection that only
// another caller can see is advisory too. A rotation that a caller requests starts without a
// judgement.
import { jsonFields, plainValue } from "../../base/json-object.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { awaitsRelink } from "../../core/services/follow-ups.ts";
import { endpointsOfAliases, engineOf } from "../environments/api.ts";
import { findStoppedSyncs, markIfProtected } from "./dependents.ts";
import type { Finding } from "./functions/rotation-function.ts";
import { currentText, findOtherAddresses, listsAddresses } from "./other-addresses.ts";
import { findRemainingCopies } from "./remaining-copies.ts";
import {
  isOpenObjection,
  objectionMeanings,
  type Objection,
  type ObjectionCode,
} from "./shared/objections.ts";
import { askStandbys } from "./standbys.ts";
import { wasTakenBack } from "./strategies/same-server.ts";
import { asOwner, type JudgedFinding, type Subject } from "./subject.ts";
import { mayRead } from "../../core/services/exposure/stored-parts.ts";

export interface Evidence {
  readonly functionArn: string | undefined;
  /** Runs the rotation function's own check, which contacts the database. */
  readonly checkTarget?: (() => Promise<readonly Finding[]>) | undefined;
  /** If this is present, the search for copies reads only these secrets. */
  readonly candidates?: Iterable<string> | undefined;
  /** Only a set-up has this list. It accepts these names, besides those that are stored. */
  readonly accept?: readonly string[] | undefined;
}

export interface Judgement {
  readonly findings: readonly JudgedFinding[];
  /** These keys stand for the objections that `accept` names. */
  readonly acceptedKeys: readonly string[];
}

type Search = (subject: Subject, evidence: Evidence) => Promise<readonly JudgedFinding[]>;

const searches = {
  target: async (_subject, { checkTarget }) => (await checkTarget?.()) ?? [],
  state: async (subject, evidence) => inspectState(subject, evidence),
  fields: async (subject, { functionArn }) => findLostFields(subject, functionArn),
  ownAddresses: async (subject) => (await findOtherAddresses(subject, "own")).findings,
  addresses: async (subject): Promise<readonly JudgedFinding[]> => {
    const { findings, isComplete } = await findOtherAddresses(subject, "all");
    return isComplete ? findings : [...findings, uncheckedEnvironments];
  },
  copies: (subject, { functionArn, candidates }) =>
    findRemainingCopies(subject, functionArn, candidates),
  syncs: findStoppedSyncs,
  standbys: ({ call, login }) => askStandbys(call.deps, login),
} satisfies Record<string, Search>;

const uncheckedEnvironments = {
  verdict: "untried",
  sentence: "Some environments that use it could not be read, so their addresses are not checked.",
} as const;

const blockingForEveryLogin: ReadonlySet<ObjectionCode> = new Set([
  "taken_back",
  "taken_over",
  "standby_silent",
  "not_relinked",
  "index_rebuilding",
]);

/** Keep this limit in step with docs/reference/limits.md. */
const maxListed = 50;

/** Returns every finding, for a person to read. */
export async function judgeRotation(subject: Subject, evidence: Evidence): Promise<Judgement> {
  const atTarget = await searches.target(subject, evidence);
  const { state, fields, addresses, copies, syncs, standbys } = searches;
  const others = await Promise.all(
    [state, fields, addresses, copies, syncs, standbys].map((search: Search) =>
      search(subject, evidence),
    ),
  );
  const { findings, acceptedKeys } = decide(subject, [...atTarget, ...others.flat()], evidence);
  const listed = await Promise.all(
    shorten(findings).map((each) => markIfProtected(subject.call, each)),
  );
  const isStored = subject.waitsForAll && evidence.accept === undefined;
  return { findings: isStored ? await markUnseenByOwner(subject, listed) : listed, acceptedKeys };
}

/** Marks the objections that the scheduler cannot find, because the owner may not read them. */
async function markUnseenByOwner(
  subject: Subject,
  findings: readonly JudgedFinding[],
): Promise<readonly JudgedFinding[]> {
  const call = asOwner(subject.call, subject.login);
  if (call === undefined) return findings;
  const hasAddress = findings.some(({ objection }) => objection?.code === "other_address");
  const addresses = hasAddress ? await searches.addresses({ ...subject, call }) : [];
  const isSeen = ({ code, secret, acceptAs }: Objection): boolean => {
    if (code === "other_address") {
      return addresses.some((each) => each.objection?.acceptAs === acceptAs);
    }
    const record = secret === undefined ? undefined : call.deps.group.view.secret(secret);
    return record === undefined || mayRead(call, record);
  };
  return findings.map(({ objection, ...finding }) =>
    objection && !isSeen(objection)
      ? { ...finding, objection: { ...objection, isAdvisory: true } }
      : { ...finding, ...(objection && { objection }) },
  );
}

/**
 * Returns the first objection for which a due rotation must wait. The cheap searches come first.
 * The standbys are also asked last, because one may take over while the other searches run.
 */
export function findReasonToWait(
  subject: Subject,
  evidence: Evidence,
): Promise<Objection | undefined> {
  const { state, ownAddresses, addresses, copies, syncs, target, standbys } = searches;
  const order: readonly Search[] = subject.waitsForAll
    ? [state, standbys, syncs, addresses, copies, target, standbys]
    : [state, ownAddresses, standbys];
  return findFirstObjection(order, subject, evidence, ({ isAdvisory }) => isAdvisory !== true);
}

/** Returns an objection that the next rotation will meet. It contacts no other region. */
export function forecastObjection(
  subject: Subject,
  evidence: Evidence,
): Promise<Objection | undefined> {
  const { state, fields, addresses, copies, syncs, target } = searches;
  return findFirstObjection(
    [state, fields, syncs, addresses, copies, target],
    subject,
    evidence,
    isForecast,
  );
}

/** The other objections, about a failed run or the region, have health checks of their own. */
export function isForecast({ code }: Objection): boolean {
  return !blockingForEveryLogin.has(code);
}

async function findFirstObjection(
  order: readonly Search[],
  subject: Subject,
  evidence: Evidence,
  isWanted: (objection: Objection) => boolean,
): Promise<Objection | undefined> {
  for (const search of order) {
    const { findings } = decide(subject, await search(subject, evidence), evidence);
    const open = findings.filter(isOpenObjection).flatMap(({ objection }) => objection ?? []);
    const first = open.find(isWanted);
    if (first !== undefined) return first;
  }
  return undefined;
}

/** Returns whether the function's check could raise an objection, and so is worth a login. */
export function mayObjectAtTarget({ call, login }: Pick<Subject, "call" | "login">): boolean {
  const text = currentText(call, login);
  if (text === undefined) return false;
  const engine = jsonFields(text)?.get("engine");
  const isRedis = engine !== undefined && engineOf(plainValue(engine)) === "redis";
  return isRedis || endpointsOfAliases(text).length > 0;
}

function inspectState(
  { call, login, waitsForAll }: Subject,
  { accept }: Evidence,
): JudgedFinding[] {
  const { view } = call.deps.group;
  const lastRun = login.rotation?.run;
  const codes: ObjectionCode[] = [];
  if (lastRun !== undefined && wasTakenBack(lastRun)) codes.push("taken_back");
  if (awaitsRelink(view, login)) codes.push("not_relinked");
  // Nothing can be searched in the name of an owner who has left. A set-up must not fail for that.
  const owner = asOwner(call, login);
  if (waitsForAll && !accept && !(owner && mayRead(owner, login))) codes.push("owner_denied");
  // Without the index, the node cannot list the variables to check their addresses.
  if (!view.isIndexComplete() && (waitsForAll || listsAddresses(call, login))) {
    codes.push("index_rebuilding");
  }
  return codes.map((code) => {
    const { cause, remedy } = objectionMeanings[code];
    const commands: Partial<Record<ObjectionCode, string>> = {
      taken_back: quotedCommand("rotation retry", login.name),
      owner_denied: quotedCommand("secret rotate", login.name, { function: "FUNCTION" }),
    };
    const run = commands[code] === undefined ? "" : ` Run ${commands[code]}.`;
    const sentence = `The scheduled rotation waits, because ${cause}. ${remedy}${run}`;
    return { verdict: "untried", sentence, objection: { code } };
  });
}

/** `random-value` replaces a whole JSON object, unless that has the field `password`. */
function findLostFields(
  { call, login }: Subject,
  functionArn: string | undefined,
): JudgedFinding[] {
  if (functionArn?.endsWith(":function:random-value") !== true || !mayRead(call, login)) return [];
  const fields = jsonFields(currentText(call, login) ?? "");
  if (fields === undefined || fields.has("password")) return [];
  const { cause, remedy } = objectionMeanings.lost_fields;
  const sentence = `A rotation would break every reference to a field of ${login.name}, because ${cause}. ${remedy}`;
  return [{ verdict: "untried", sentence, objection: { code: "lost_fields", isAdvisory: true } }];
}

/** Applies the acceptances, and gives each finding its final verdict. */
function decide(
  { login, waitsForAll }: Subject,
  findings: readonly JudgedFinding[],
  { accept = [] }: Evidence,
): Judgement {
  const named = findings.filter(({ objection }) =>
    accept.some((each) => each === objection?.acceptAs),
  );
  const acceptedKeys = [...new Set(named.flatMap((each) => toAcceptanceKey(each) ?? []))];
  const accepted = new Set<string | undefined>([
    ...(login.rotation?.accepted ?? []),
    ...acceptedKeys,
  ]);
  const decided = findings.map((finding): JudgedFinding => {
    const { objection, sentence, copy } = finding;
    if (accepted.has(toAcceptanceKey(finding)) || accepted.has(finding.widerKey)) {
      const marked = objection && { objection: { ...objection, isAccepted: true } };
      const keys = finding.key && { key: finding.key, widerKey: finding.widerKey };
      return { ...marked, ...keys, verdict: "works", sentence: `Accepted: ${sentence}` };
    }
    if (!waitsForAll) return markIfAdvisory(finding);
    if (objection !== undefined) return { ...finding, verdict: "fails" };
    // The scheduler does not wait for a copy that is no objection, so it must not fail the check.
    return copy === undefined ? finding : { ...finding, verdict: "untried" };
  });
  return { findings: decided, acceptedKeys };
}

/** Marks an objection for which the scheduler of 0.7.0 did not wait. */
function markIfAdvisory(finding: JudgedFinding): JudgedFinding {
  const { objection, verdict } = finding;
  if (objection === undefined) return finding;
  const hasMoved = objection.code === "other_address" && verdict === "fails";
  if (hasMoved || blockingForEveryLogin.has(objection.code)) return finding;
  return { ...finding, objection: { ...objection, isAdvisory: true } };
}

/** Accepting a secret covers every finding about it, also that it has an outdated password. */
function toAcceptanceKey({ key, copy, objection }: JudgedFinding): string | undefined {
  const name = objection?.acceptAs ?? copy;
  return key ?? (name === undefined ? undefined : `name ${name}`);
}

/**
 * Drops the repeated findings, since two searches may resolve the same environment. Of the findings
 * about other secrets, it keeps a limited number, and the accepted ones last.
 */
function shorten(findings: readonly JudgedFinding[]): readonly JudgedFinding[] {
  // A variable of the login's own environment is reported once, not for each one that inherits it.
  const keys = new Set(findings.map(({ key }) => key));
  const own = findings.filter(({ widerKey }) => widerKey === undefined || !keys.has(widerKey));
  const distinct = [...new Map(own.map((each) => [each.sentence, each])).values()];
  const isAboutOthers = ({ copy, hasMoved, objection }: JudgedFinding): boolean =>
    copy !== undefined || hasMoved === true || objection?.isAccepted === true;
  const rank = ({ verdict }: JudgedFinding): number =>
    ["fails", "untried", "works"].indexOf(verdict);
  const aboutOthers = distinct.filter(isAboutOthers).sort((one, other) => rank(one) - rank(other));
  const dropped = new Set(aboutOthers.slice(maxListed));
  return distinct.filter((each) => !dropped.has(each));
}
