// Finds the hazards in the effect of a batch, which the server reports in a dry run. The command
// line and the console both get them from here, so they agree.
//
// The server shortens long lists, but that never hides a hazard. If it omits three locked-out
// readers, "3 more readers may be locked out" is itself a hazard.
import { shareHolder } from "../../../base/share-holders.ts";
import { quotedCommand } from "../../../contract/commands/remedy.ts";
import { hazard, type Hazard } from "../../../contract/hazards.ts";
import type { BatchEffect } from "../../../generated/public-contract.ts";
import {
  affectedEnvironments,
  withPlannedShares,
  type AffectedEnvironment,
} from "./affected-environments.ts";
import { findAccessHazards } from "./access-effects.ts";
import { formatCount, formatList } from "./effect-findings.ts";
import type { Share } from "./shares.ts";

/** Names the environment of a hazard, which may also be a group such as `12 previews`. */
interface Place {
  readonly environment: string;
  readonly isProtected: boolean | undefined;
}

/**
 * The client will create `shares` before it applies the batch, so they prevent lock-outs. The
 * result begins with the hazards that the client has found itself, which are in `own`.
 */
export function findHazards(
  effect: BatchEffect | undefined,
  shares?: readonly Share[],
  own: readonly Hazard[] = [],
): readonly Hazard[] {
  if (effect === undefined) return own;
  const environments = withPlannedShares(affectedEnvironments(effect), shares);
  // The previews of one application usually have the same hazards, which are then said once.
  const groups = Map.groupBy(environments, (each) => {
    const place = { environment: each.shareFolder, isProtected: each.isProtected };
    return each.isPreview ? JSON.stringify(findIn(each, place)) : each;
  });
  const visible = [...groups.values()].flatMap(([first, ...others]) => {
    if (first === undefined) return [];
    const { label, shareFolder, isProtected } = first;
    const count = new Set([label, ...others.map((each) => each.label)]).size;
    const environment = count > 1 ? `${count} previews in ${shareFolder}` : label;
    return findIn(first, { environment, isProtected });
  });
  const { strandedLogins: message, strandsProtected: isProtected } = effect;
  const code = isProtected ? "environment_protected" : "environments_broken";
  const stranded = message === undefined ? [] : [hazard(code, { message, isProtected })];
  const placed = own.map((each) => locate(each, environments));
  return [...placed, ...visible, ...stranded, ...findHidden(effect, environments)];
}

/** A hazard that names no environment concerns the protected one whose variables would change. */
function locate(found: Hazard, environments: readonly AffectedEnvironment[]): Hazard {
  const reached = environments.find((each) => each.isProtected && each.variables.length > 0);
  if (reached === undefined || found.environment !== undefined) return found;
  return { ...found, environment: reached.label, isProtected: true };
}

function findIn(environment: AffectedEnvironment, place: Place): Hazard[] {
  return [findBreaks, findLockOuts, findAccessHazards, findWrongValues, findSyncHazards].flatMap(
    (find) => [...find(environment, place)],
  );
}

function* findBreaks(affected: AffectedEnvironment, place: Place): Generator<Hazard> {
  const { problems, runProblems, protectionProblems, omittedProblems = 0, lockedOut } = affected;
  // `findLockOuts` reports the lock-outs that the caller may see, with their remedy.
  const further = protectionProblems.filter(({ source }) =>
    lockedOut.every((each) => each.source !== source),
  );
  const clauses = [
    ...problems.map((each) => `would no longer resolve: ${each}`),
    ...runProblems.map((each) => `would no longer start with ${quotedCommand("run")}: ${each}`),
    ...further.flatMap(({ message }) => message ?? []),
    ...(omittedProblems > 0 ? [`has ${formatCount(omittedProblems, "more problem")}`] : []),
  ];
  const { environment, isProtected } = place;
  for (const clause of clauses) {
    const message = `${environment} ${isProtected ? "is protected, and " : ""}${clause}.`;
    yield hazard(isProtected ? "environment_protected" : "environments_broken", {
      ...place,
      message,
    });
  }
}

/** Yields one hazard for each secret or folder that some readers lack. */
function* findLockOuts(affected: AffectedEnvironment, place: Place): Generator<Hazard> {
  const { lockedOut, omittedLockOuts = 0, newSources, shareFolder } = affected;
  const lockOut = (readers: string, needed: string, holder: string, source: string): Hazard => {
    const share = quotedCommand("access grant", holder, "read", source);
    return hazard("reader_locked_out", { ...place, readers, needed, share });
  };
  // The server names the missing secret only if the caller may describe it.
  const byNeed = Map.groupBy(lockedOut, ({ secret, source }) => secret ?? source);
  for (const [needed, readers] of byNeed) {
    // The remedy is for a reader whom a share with this environment would not help, if any.
    const first = readers.find(({ isLiftedByShare }) => !isLiftedByShare) ?? readers[0];
    if (first === undefined) continue;
    const names = readers.map(({ principal, shownName }) => shownName ?? principal);
    if (omittedLockOuts > 0) names.push(formatCount(omittedLockOuts, "more reader"));
    // A service token cannot be given a second grant, so only a share gives it access.
    const sharesHere = first.isLiftedByShare && (readers.length > 1 || first.tokenFolder);
    const folder = sharesHere ? shareFolder : first.tokenFolder;
    const holder = folder === undefined ? first.principal : shareHolder(folder);
    const who = `${formatList(names)} ${affected.uncheckedValues ? "may" : "will"}`;
    yield lockOut(who, needed, holder, first.source);
  }
  // Any reader that the server did not check could lack a source that is not shared.
  for (const { source, isShared } of affected.hasUncheckedReaders ? newSources : []) {
    if (isShared || lockedOut.some((each) => each.source === source)) continue;
    yield lockOut("its readers may", source, shareHolder(shareFolder), source);
  }
}

function* findWrongValues(affected: AffectedEnvironment, place: Place): Generator<Hazard> {
  const { variables, movedDatabases, isPreview } = affected;
  const added = variables.filter(({ change }) => change === "added").map(({ name }) => name);
  for (const { name, change, cut, loses, deletedInherited } of variables) {
    if (loses === "value") yield hazard("value_emptied", { ...place, name });
    else if (loses !== undefined) yield hazard("setting_mistyped", { ...place, name, kind: loses });
    // It is usual for a preview to override the inherited login with one of its own database.
    const lost = isPreview && change === "moved" ? [] : cut.filter(({ isRotated }) => isRotated);
    for (const { name: login } of lost) yield hazard("login_link_cut", { ...place, name, login });
    // A rename deletes the inherited secret and adds another, which nothing here overrides.
    if (deletedInherited !== undefined && added.length > 0) {
      yield hazard("override_left_behind", { ...place, name, added: formatList(added) });
    }
  }
  for (const problem of movedDatabases) yield hazard("login_sent_elsewhere", { ...place, problem });
}

function* findSyncHazards({ syncs }: AffectedEnvironment, place: Place): Generator<Hazard> {
  for (const { name, destination, exposed, dropped, problem } of syncs) {
    const sync = `The sync ${name} of ${place.environment}`;
    if (problem !== undefined) yield hazard("sync_stopped", { ...place, sync, problem });
    if (exposed.length > 0) {
      const outcome = `would send ${formatList(exposed)} to ${destination}, although it leaves out a variable that this change removes`;
      yield hazard("sync_selection_crossed", { ...place, sync, outcome });
    }
    if (dropped.length > 0) {
      const outcome = `would delete a removed variable at ${destination}, and would not copy ${formatList(dropped)}`;
      yield hazard("sync_selection_crossed", { ...place, sync, outcome });
    }
  }
}

/** Describes a hidden environment that would still resolve, but whose protection objects. */
export const hiddenLoss = "that you may not see would lose a variable or lock a reader out";

/** The caller learns only how many of the environments that they may not see are concerned. */
function* findHidden(
  effect: BatchEffect,
  environments: readonly AffectedEnvironment[],
): Generator<Hazard> {
  const { hiddenEnvironments = 0, hiddenBreaks = 0, hiddenRunBreaks = 0 } = effect;
  const { unlistedProtectedBreaks: guarded = 0, hiddenSyncCrossings = 0 } = effect;
  const stopped = hiddenBreaks + hiddenRunBreaks;
  const stops = "that you may not see would stop working";
  if (guarded > 0) {
    const message = `${formatCount(guarded, "protected environment")} ${stopped >= guarded ? stops : hiddenLoss}.`;
    yield hazard("environment_protected", { message, isProtected: true });
  }
  if (effect.hiddenProtectedHeirs) {
    const message = `${formatCount(effect.hiddenProtectedHeirs, "protected environment")} that you may not see might get that value too.`;
    yield hazard("environment_protected", { message, isProtected: true });
  }
  if (stopped > guarded) {
    const message = `${formatCount(stopped - guarded, "environment")} ${stops}.`;
    yield hazard("environments_broken", { message });
  }
  // A busy server must not let a change pass that an idle one would have stopped.
  if (effect.lateEnvironments) {
    const message = `${formatCount(effect.lateEnvironments, "environment")} could not be checked before the deadline.`;
    yield hazard("environments_broken", { message });
  }
  if (hiddenSyncCrossings > 0) {
    const sync = `${formatCount(hiddenSyncCrossings, "sync")} that you may not see`;
    const outcome = "might copy only one of a removed and an added variable";
    yield hazard("sync_selection_crossed", { sync, outcome });
  }
  if (effect.hiddenSyncStops) {
    const sync = `${formatCount(effect.hiddenSyncStops, "sync")} that you may not see`;
    yield hazard("sync_stopped", { sync, problem: "A destination rejects a name or a size." });
  }
  // If `shared/SMTP_URL` starts to refer to `keys/MAIL`, a hidden environment that includes
  // `shared/` inherits that reference. It does not inherit a newly included folder.
  const sources = environments.flatMap(({ newSources }) => newSources.map(({ source }) => source));
  const [secret, ...more] = new Set(sources.filter((each) => !each.endsWith("/")));
  if (hiddenEnvironments > 0 && secret !== undefined) {
    yield hazard("reader_locked_out", {
      environment: `${formatCount(hiddenEnvironments, "environment")} that you may not see`,
      readers: "the readers may",
      needed: formatList([secret, ...more]),
      share: quotedCommand("access grant", shareHolder("ENVIRONMENT"), "read", secret),
    });
  }
}
