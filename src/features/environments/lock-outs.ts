// An environment is served whole or not at all, so a reader who lacks one newly needed secret loses
// all of it.
import { definitionName } from "../../contract/environment-definition.ts";
import { sharedFolderOf } from "../../base/share-holders.ts";
import { compileGrant } from "../../core/access/grant-policy.ts";
import { contains, sourcePrefix } from "../../core/access/grant-scope.ts";
import type { Principal } from "../../core/access/principal.ts";
import type { Authorize } from "../../core/services/authorization/authorization.ts";
import { effectivePolicies } from "../../core/services/authorization/effective-policies.ts";
import type { CallersAround } from "../../core/services/extensions.ts";
import { predicting } from "../../core/services/prediction/predict.ts";
import { isMet, required, type CallerInState } from "../../core/services/requirements.ts";
import { secretRequirements } from "../../core/services/secrets/requirements.ts";
import { WorkSlices } from "../../core/services/work-slices.ts";
import type { EnvironmentEffect, LockOut } from "../../generated/public-contract.ts";
import { toReadEnvironment } from "./definitions.ts";
import { isShared, visibleUses } from "./needs.ts";
import type { Outline } from "./outline.ts";
import type { PlannedBatch } from "./planned-batch.ts";
import type { Link } from "./resolution.ts";
import { toRead, type Version } from "./sources.ts";

/** `ms` is for a whole batch. Listed in docs/reference/limits.md. */
const limits = { lockOuts: 1_000, ms: 2_000 };

interface Need {
  readonly name: string;
  readonly version: Version;
  /** The folder of the environment that has the secret, or else the secret's own name. */
  readonly source: string;
}

type Findings = Pick<
  EnvironmentEffect,
  "newSources" | "lockedOut" | "omittedLockOuts" | "hasUncheckedReaders"
> & { readonly quoted: readonly Link[] };

export class LockOuts {
  readonly #callersAround: CallersAround | undefined;
  readonly #call: PlannedBatch["before"]["call"];
  /** Each principal is denied this secret now, and other environments often need it too. */
  readonly #denied = new Map<Principal, string>();
  #spentMs = 0;

  constructor({ before: { call } }: PlannedBatch) {
    this.#call = call;
    this.#callersAround = call.deps.extensions.knownCallers?.(call);
  }

  async find(before: Outline, after: Outline): Promise<Findings> {
    const { home } = after;
    const [had, has] = [needsIn(before), needsIn(after)];
    const declared = new Set([
      ...before.snapshot.folders.map(({ prefix }) => prefix),
      ...before.snapshot.used.keys(),
    ]);
    // An unreadable value may refer to any of the new `uses`.
    const isUnknown = [...after.links.values()].some((each) => after.isWithheld(each));
    const possible = (isUnknown ? visibleUses(after.state.call, after.snapshot) : []).filter(
      (name) => !declared.has(name) && !has.has(name),
    );
    // `run` needs no right on a first definition that has no sources.
    const hasSources =
      (after.snapshot.folders.at(-1)?.definedBy?.definition?.sources.length ?? 0) > 0;
    const [definition, hadSources] = [definitionName(home), declared.size > 1];
    if (!hasSources) has.delete(definition);
    if (!hadSources && had.size > 1) had.delete(definition);
    const added = [...has.values()].filter(({ name }) => !had.has(name));
    const known = new Set(Array.from(had.values(), ({ source }) => source));
    const included = after.snapshot.folders
      .map(({ prefix }) => prefix)
      .filter((each) => !declared.has(each));
    const sources = [
      ...new Set([...included, ...possible, ...added.map(({ source }) => source)]),
    ].filter((each) => !known.has(each) && !each.startsWith(home));
    const isNew = (id: string): boolean => sources.includes(after.links.get(id)?.name ?? "");
    const found =
      added.length > 0 && had.size > 0
        ? await this.#lacking(before, after, had, added)
        : { all: [], isWhole: true };
    return {
      newSources: sources.map((source) => ({
        source,
        isShared: isShared(this.#call, home, source),
      })),
      lockedOut: found.all.slice(0, limits.lockOuts),
      omittedLockOuts: Math.max(0, found.all.length - limits.lockOuts),
      hasUncheckedReaders: !found.isWhole || possible.length > 0,
      quoted: [...after.links.values()].filter(({ refersTo }) => [...refersTo].some(isNew)),
    };
  }

  async #lacking(
    before: Outline,
    after: Outline,
    had: ReadonlyMap<string, Need>,
    added: readonly Need[],
  ) {
    const { deps, caller } = this.#call;
    const [slices, startMs] = [
      new WorkSlices(deps.clock, caller.deadlineMs),
      deps.clock.monotonicMs() - this.#spentMs,
    ];
    const { callers = [], isPartial = true } = (await this.#callersAround?.(after.home)) ?? {};
    const inheritedFirst = [...had.values()].sort(
      (one, other) => Number(one.source === after.home) - Number(other.source === after.home),
    );
    // An environment without variables is served to a holder of `list`, who is no reader.
    const present =
      had.size > 1 ? inheritedFirst : inheritedFirst.map((each) => ({ ...each, source: "" }));
    const all: LockOut[] = [];
    for (const [name, principal] of callers) {
      if (slices.isOver()) await slices.rest();
      this.#spentMs = deps.clock.monotonicMs() - startMs;
      if (this.#spentMs > limits.ms) return { all, isWhole: false };
      if (had.has(this.#denied.get(principal) ?? "")) continue;
      const [now, then] = [callAs(before, principal), callAs(after, principal)];
      if (added.every((each) => mayRead(then, each))) continue;
      const denied = present.find((each) => !mayRead(now, each));
      if (denied?.source) this.#denied.set(principal, denied.name);
      const lacked = denied ? [] : added.filter((each) => !mayRead(then, each));
      all.push(...lockOutsOf(name, then, after, lacked));
    }
    return { all, isWhole: !isPartial };
  }
}

function lockOutsOf(
  name: string,
  then: CallerInState,
  after: Outline,
  lacked: readonly Need[],
): readonly LockOut[] {
  const all: LockOut[] = [];
  for (const source of new Set(lacked.map((each) => each.source))) {
    const secrets = lacked.filter((each) => each.source === source);
    const shared = withShare(then, after.home, source);
    all.push({
      principal: name,
      source,
      ...(after.visible(secrets[0]?.name ?? "") && { secret: secrets[0]?.name ?? "" }),
      isLiftedByShare: shared !== undefined && secrets.every((each) => mayRead(shared, each)),
    });
  }
  return all;
}

function needsIn({ links, snapshot, home }: Outline): Map<string, Need> {
  const needs = new Map<string, Need>();
  const folders = snapshot.folders
    .map(({ prefix }) => prefix)
    .sort((one, other) => other.length - one.length);
  const { definedBy } = snapshot.folders.at(-1) ?? {};
  if (definedBy) needs.set(definedBy.name, { name: definedBy.name, version: {}, source: home });
  for (const { name, reference: version } of links.values()) {
    const folder = snapshot.contains(name)
      ? folders.find((each) => name.startsWith(each))
      : undefined;
    needs.set(name, { name, version, source: folder ?? name });
  }
  return needs;
}

function callAs({ state }: Outline, principal: Principal): CallerInState {
  return predicting(state.call.deps, principal, "caller", () => undefined);
}

function mayRead(call: CallerInState, { name, version, source }: Need): boolean {
  if (name === definitionName(source)) return isMet(call, toReadEnvironment(call, source));
  const secret = call.deps.group.view.secret(name);
  return isMet(
    call,
    secret
      ? toRead(call, secret, version, name)
      : required(secretRequirements, call, "GetSecretValue", { secretId: name }),
  );
}

/** Returns the reader's call as if the source were shared, if one of its grants would qualify. */
function withShare(
  { deps, caller }: CallerInState,
  home: string,
  source: string,
): CallerInState | undefined {
  const effective = effectivePolicies(caller.principal, deps.access.known, deps.clock.now());
  const qualifies = (typeof effective === "string" ? [] : effective.identity).some(
    (each) =>
      "grant" in each &&
      !each.through &&
      each.grant.level !== "list" &&
      contains(each.grant.prefix, sharedFolderOf(home)),
  );
  const policy = qualifies && compileGrant({ level: "read", prefix: sourcePrefix(source) });
  if (!policy) return undefined;
  const authorize: Authorize = (requester, action, resource) =>
    deps.authorize(
      { ...requester, review: { grant: { name: "share", policy } } },
      action,
      resource,
    );
  return { deps: { ...deps, authorize }, caller };
}
