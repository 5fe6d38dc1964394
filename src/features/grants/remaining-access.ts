// What is left after access to a folder is taken away: each way in which the holder still reaches
// it, with the command that closes that way. A message names only what the caller may see.
import { actionsOfLevel, rankOf } from "../../core/access/grant-policy.ts";
import { contains, overlaps, prefixText, secretOf } from "../../core/access/grant-scope.ts";
import type { Principal } from "../../core/access/principal.ts";
import { prefixesOf } from "../../core/access/statement-prefixes.ts";
import { RefusedError } from "../../contract/errors/errors.ts";
import { nameHolder } from "../../core/services/authorization/shown-names.ts";
import type { Grant } from "../../generated/record-types.ts";
import { accessRequirements } from "../../core/services/access/requirements.ts";
import {
  byAddress,
  holderIdsOf,
  holdersNamed,
} from "../../core/services/authorization/grant-holders.ts";
import { personNamed } from "../../core/services/authorization/persons.ts";
import { mayDescribe } from "../../core/services/listing/visible-secrets.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import {
  allowSources,
  type AllowSource,
  type PolicySource,
} from "../../core/services/prediction/allow-sources.ts";
import {
  asToken,
  callersNamed,
  callersOfPerson,
  rolesOpenTo,
} from "../../core/services/prediction/callers.ts";
import { predict } from "../../core/services/prediction/predict.ts";
import { isMet, required } from "../../core/services/requirements.ts";
import { WorkSlices } from "../../core/services/work-slices.ts";
import { secretRequirements } from "../../core/services/secrets/requirements.ts";
import { definedFolder } from "../../contract/environment-definition.ts";
import { closingCommand, maySeeGrant } from "./given-grants.ts";
import { contentsOf } from "../../core/services/all-records.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import { isInForce } from "./folders.ts";
import { listSourcesByEnvironment } from "./missing-sources.ts";
import { remainingRules } from "./remaining-rules.ts";
import { commandLine, quotedCommand } from "../../contract/commands/remedy.ts";
import { shareHolder } from "../../base/share-holders.ts";
import { listLeftBehind, type LeftBehind } from "./left-behind.ts";
import type { Loss } from "../../core/services/extensions.ts";

export interface Revoked {
  readonly holder: string;
  readonly prefix: string;
  readonly grants?: readonly Grant[];
  /** The level that the holder is meant to keep. */
  readonly keeps?: string;
  /** This is true if the holder has lost `own` without a revocation, such as by leaving a group. */
  readonly wasOwner?: boolean;
  /** Selects the holder's own grants that are about to be revoked too, and so are not reported. */
  readonly isNext?: (grant: Grant) => boolean;
}

export interface Remaining {
  readonly warnings: readonly string[];
  /** The holder keeps a part of what the revoked grants gave, or the search was incomplete. */
  readonly hasRemainingAccess: boolean;
}

/** The strongest first, as a way is reported once. */
const probes = [
  ["read", "GetSecretValue"],
  ["change", "PutSecretValue"],
  ["change", "UpdateSecret"],
  ["change", "UpdateSecretVersionStage"],
  ["change the policy of", "PutResourcePolicy"],
  ["delete", "DeleteSecret"],
  ["manage", "RemoveRegionsFromReplication"],
  ["list", "DescribeSecret"],
] as const;

const leftBehind: Readonly<Record<LeftBehind["kind"], (holder: string, name: string) => string>> = {
  "service token": (holder, name) => `${holder} has seen ${name}, which still works. To replace it`,
  "trusted workload": (holder, name) => `${holder} created ${name}. It stays. To revoke it`,
  sync: (holder, name) => `${holder} set up ${name}, which goes on copying. To end it`,
  "sync's credential": (holder, name) => `${holder} gave ${name}. To replace it`,
  webhook: (_, name) =>
    `A webhook sends with its creator's rights, so this stops events for ${name}. Delete it, and create it again`,
  "grant to another": (holder, name) => `${holder} gave ${name}, which stays. To end it`,
};

const maxChecked = 1_000;
const maxMessages = 50;

export async function remainingAccess(call: OperationCall, revoked: Revoked): Promise<string[]> {
  return [...(await findRemaining(call, revoked)).warnings];
}

/** The revocation is committed, so running out of time only shortens the list. */
export async function findRemaining(call: OperationCall, revoked: Revoked): Promise<Remaining> {
  const search = new Search(call, revoked);
  try {
    await search.run();
  } catch (error) {
    if (!(error instanceof RefusedError)) throw error;
    search.messages.add(`Not all of what remains could be checked. ${search.whoCan}`);
    search.mayKeepAccess = true;
  }
  const all = [...search.messages];
  const more = all.length - maxMessages;
  const warnings =
    more > 0 ? [...all.slice(0, maxMessages), `There are ${more} more. ${search.whoCan}`] : all;
  return { warnings, hasRemainingAccess: search.mayKeepAccess };
}

function judgeLoss({ grants, wasOwner }: Revoked): Loss {
  if (wasOwner === true || grants?.some(({ level }) => level === "own")) return "ownership";
  // A revocation that found no grant has neither field.
  return (grants ?? wasOwner) === undefined ? "nothing" : "access";
}

/** `tokens` can only assume roles. */
function callersOf(deps: OperationCall["deps"], holder: string) {
  const { provider, persons = [] } = personNamed(deps.access.known.records, holder) ?? {};
  if (provider === undefined || persons.length === 0) {
    return { callers: callersNamed(deps, holder), tokens: [] };
  }
  return {
    callers: persons.flatMap((each) => callersOfPerson(deps, provider, each)),
    tokens: persons.map((each) => asToken(deps, provider, each)),
  };
}

/** Removing a policy that also denies would open something else. */
function policyRemedy(holder: string, from: PolicySource): string {
  const { policy, isManaged, hasDeny } = from;
  const of = isManaged ? undefined : holder;
  if (hasDeny) {
    return `, remove that Allow and keep the policy's Deny: ${commandLine("access policy put", policy, { of, file: "FILE" })}`;
  }
  return `: ${isManaged ? commandLine("access policy detach", policy, holder) : commandLine("access policy delete", policy, { of })}`;
}

type Route = Readonly<{ through?: string | undefined; member?: string }>;
type Way = readonly [verb: string, source: AllowSource | undefined];

/** The statements that may reach into a folder, and for which no secret has been found yet. */
class UntriedSources {
  readonly #starts: Map<AllowSource, readonly string[]>;
  readonly #prefix: string;

  constructor(sources: readonly AllowSource[], prefix: string) {
    const inside = ({ statement }: AllowSource): readonly string[] =>
      prefixesOf(statement).filter((start) => overlaps(start, prefix));
    const reaching = sources.filter((each) => inside(each).length > 0);
    this.#starts = new Map(reaching.map((each) => [each, inside(each)]));
    this.#prefix = prefix;
  }

  /** The name of a new secret, wherever a statement begins inside the folder. */
  newNames(): readonly string[] {
    const prefix = this.#prefix;
    if (secretOf(prefix) !== undefined) return [];
    const starts = [...this.#starts.values()].flat();
    return starts.map((each) => `${each.length > prefix.length ? each : prefix}x`);
  }

  mayReach(name: string): boolean {
    return [...this.#starts.values()].flat().some((start) => name.startsWith(start));
  }

  delete(found: AllowSource | undefined): void {
    for (const each of this.#starts.keys()) {
      if (each.name === found?.name) this.#starts.delete(each);
    }
  }
}

class Search {
  readonly messages = new Set<string>();
  mayKeepAccess = false;
  readonly whoCan = `Check with ${quotedCommand("access who-can", "SECRET")}.`;
  readonly #call: OperationCall;
  readonly #revoked: Revoked;
  readonly #holder: string;
  readonly #slices: WorkSlices;

  constructor(call: OperationCall, revoked: Revoked) {
    const { clock, access } = call.deps;
    this.#call = call;
    this.#revoked = revoked;
    this.#holder = byAddress(access.known.records, revoked.holder);
    // Half of the time that is left, so that the caller gets a response.
    this.#slices = new WorkSlices(clock, (clock.monotonicMs() + call.caller.deadlineMs) / 2);
  }

  async run(): Promise<void> {
    const { deps } = this.#call;
    const { holder, prefix, grants = [] } = this.#revoked;
    const { callers, tokens } = callersOf(deps, holder);
    const secrets = await this.#secrets();
    for (const caller of callers) {
      await this.#try(caller, secrets);
    }
    await this.#tryMembers(secrets);
    const all = [...callers];
    for (const caller of [...callers, ...tokens]) {
      for (const { session, through } of await rolesOpenTo(deps, caller)) {
        await this.#try(session, secrets, { through });
        all.push(session);
      }
    }
    const rules = await remainingRules(this.#call, { holder: this.#holder, callers: all, prefix });
    for (const each of rules) this.messages.add(each);
    for (const holdings of this.#call.deps.extensions.holdings ?? []) {
      const messages =
        (await holdings.outlasting?.(this.#revoked.prefix, (name) => this.#shown(name))) ?? [];
      for (const message of messages) this.messages.add(message);
    }
    const departure = { holder, prefix, grants, loss: judgeLoss(this.#revoked) };
    for (const each of await listLeftBehind(this.#call, departure)) {
      this.messages.add(`${leftBehind[each.kind](this.#holder, each.name)}: ${each.command}`);
      this.mayKeepAccess ||= each.givesAccess === true;
    }
    if (grants.length > 0) await this.#trySources();
  }

  /** `--with-sources` makes separate grants, which still open the values that are inherited. */
  async #trySources(): Promise<void> {
    const { holder, prefix, keeps = "" } = this.#revoked;
    const { access, clock } = this.#call.deps;
    if (rankOf(keeps) >= rankOf("read")) return;
    const environments = await listSourcesByEnvironment(this.#call, prefix, this.#slices);
    const sources = new Set(
      [...environments.values()].flat().filter((each) => !each.startsWith(prefix)),
    );
    const names = holdersNamed(access.known.records, holder).map(({ name }) => name);
    for (const grant of names.flatMap((name) => access.known.storedGrantsOf(name))) {
      if (this.#revoked.isNext?.(grant)) continue;
      const source = prefixText(grant.prefix);
      if (!sources.has(source) || grant.level === keeps || !isInForce(grant, clock.now())) continue;
      this.messages.add(
        maySeeGrant(this.#call, grant, "")
          ? `${this.#holder} can still ${grant.level} ${source}, a source of ${prefix}. If they need it for nothing else: ${closingCommand(this.#holder, grant)}`
          : `${this.#holder} can still reach a source of ${prefix} through ${this.#hidden("a grant")}`,
      );
    }
  }

  /** The members of a group keep what they have in their own right. */
  async #tryMembers(secrets: readonly string[]): Promise<void> {
    const { deps } = this.#call;
    const [kind, group = ""] = this.#holder.split("/");
    if (kind !== "group") return;
    for await (const [{ groups }, member] of contentsOf(deps.group.view, recordTables.principal)) {
      if (this.#slices.isOver()) await this.#slices.rest();
      if (!groups.includes(group) || !this.#maySee(member)) continue;
      for (const caller of callersNamed(deps, member)) await this.#try(caller, secrets, { member });
    }
  }

  /** The first of the folder, and every one with a resource policy. */
  async #secrets(): Promise<readonly string[]> {
    const { view } = this.#call.deps.group;
    const only = secretOf(this.#revoked.prefix);
    if (only !== undefined) return [only];
    const range = { prefix: this.#revoked.prefix, after: undefined, limit: maxChecked + 1 };
    const first = await view.indexed({ ...range, index: "name", direction: "ascending" });
    const shared = await view.namesWithPolicies(range);
    if (shared.length > maxChecked || !view.isIndexComplete()) {
      this.messages.add(`Not every secret of the folder was checked. ${this.whoCan}`);
      this.mayKeepAccess = true;
    }
    return [...new Set([...first.map(({ name }) => name), ...shared])];
  }

  /** Each way is reported once, and a role only for its first. */
  async #try(
    caller: Principal,
    secrets: readonly string[],
    { through, member }: Route = {},
  ): Promise<void> {
    const { deps } = this.#call;
    const sources = allowSources(deps, caller);
    const untried = new UntriedSources(sources, this.#revoked.prefix);
    const reported = new Set<string>();
    const report = (name: string, verb: string, way: AllowSource | undefined): void => {
      const key = way === undefined ? name : way.name.replace(/, statement \d+$/, "");
      untried.delete(way);
      if (this.#isRevokedNext(way)) return;
      this.mayKeepAccess ||= member === undefined && this.#wasRevoked(verb);
      if (reported.has(key) || (member && (way?.holder ?? this.#holder) === this.#holder)) return;
      reported.add(key);
      const how = through ? this.#role(through) : this.#source(way, name, member);
      this.messages.add(
        `${member ?? nameHolder(deps.access.known.records, this.#holder)} can still ${verb} ${this.#shown(name)} through ${how}`,
      );
    };
    for (const name of new Set([...secrets, ...untried.newNames()])) {
      const hasPolicy = deps.group.view.secret(name, "once")?.hasResourcePolicy === true;
      if (!hasPolicy && !untried.mayReach(name)) continue;
      if (this.#slices.isOver()) await this.#slices.rest();
      for (const [verb, way] of this.#waysTo(caller, name, sources)) report(name, verb, way);
      if (through !== undefined && reported.size > 0) return;
    }
  }

  #isRevokedNext(way: AllowSource | undefined): boolean {
    if (way === undefined || !("grant" in way.from)) return false;
    const { grant, through } = way.from;
    return this.#revoked.isNext?.(through?.parent ?? grant) === true;
  }

  /** A holder that has lost `read` or more, and can still see names, has lost what was meant. */
  #wasRevoked(verb: string): boolean {
    const levels = (this.#revoked.grants ?? []).map(({ level }) => level);
    if (verb === "list") return levels.every((level) => level === "list");
    const actions = levels.flatMap(actionsOfLevel);
    return probes.some(
      ([each, operation]) => each === verb && actions.includes(`secretsmanager:${operation}`),
    );
  }

  /** A way without a source is the secret's resource policy. */
  #waysTo(caller: Principal, secretId: string, sources: readonly AllowSource[]): readonly Way[] {
    const kept = actionsOfLevel(this.#revoked.keeps ?? "");
    return probes.flatMap(([verb, operation]) => {
      if (kept.includes(`secretsmanager:${operation}`)) return [];
      const steps = predict(this.#call.deps, caller, (call) =>
        required(secretRequirements, call, operation, { secretId, secretString: "value" }),
      );
      return (steps?.[0]?.applying ?? []).flatMap(({ source, statement }): readonly Way[] => {
        if (statement.effect !== "allow") return [];
        if (source === "resource") return [[verb, undefined]];
        const own = source === "identity" ? sources : [];
        return own.filter((each) => each.statement === statement).map((each) => [verb, each]);
      });
    });
  }

  #isVisible(name: string): boolean {
    const secret = this.#call.deps.group.view.secret(name, "once");
    return (
      secret !== undefined && mayDescribe(this.#call, { named: name, arn: secret.arn, secret })
    );
  }

  #shown(name: string): string {
    if (!this.#isVisible(name)) return `secrets in ${prefixText(this.#revoked.prefix)}`;
    return definedFolder(name) ?? name;
  }

  #maySee(holder: string): boolean {
    const request = { principal: holder };
    return isMet(this.#call, required(accessRequirements, this.#call, "TestAccess", request));
  }

  #hidden(what: string): string {
    return `${what} that you may not see. Ask an administrator to close it.`;
  }

  #role(role: string): string {
    if (!this.#maySee(role)) return this.#hidden("a role");
    return `${role}. To close it, change who may assume that, and end its sessions: ${commandLine("access update", role, { trust: "FILE" })} && ${commandLine("access end-sessions", role)}`;
  }

  #source(way: AllowSource | undefined, secret: string, who = this.#holder): string {
    if (way === undefined) {
      if (!this.#isVisible(secret)) return this.#hidden("a resource policy");
      return `its resource policy. To close it: ${commandLine("secret policy put", secret, { file: "FILE" })}`;
    }
    const { from, holder, name } = way;
    const whole = holder === who ? "" : ` for all of ${holder}`;
    if ("grant" in from) {
      const { records } = this.#call.deps.access.known;
      const isOwn = holdersNamed(records, holder).some(({ id }) =>
        holderIdsOf(records, this.#call.caller.principal).has(id),
      );
      // Access through a share ends with either the holder's own grant or the share. Suggest the
      // grant if the caller may see it, because revoking the share affects every reader.
      const { parent = from.grant, share } = from.through ?? {};
      const { prefix } = this.#revoked;
      if (isOwn || maySeeGrant(this.#call, parent, share?.readersOf ?? prefix)) {
        const isWider = !share && parent.prefix !== prefix && contains(parent.prefix, prefix);
        const reach = isWider ? `, and with it the rest of ${prefixText(parent.prefix)}` : "";
        return `the ${name}. To close it${whole}${reach}: ${closingCommand(holder, parent)}`;
      }
      if (!share || !maySeeGrant(this.#call, share, prefix)) return this.#hidden("a grant");
      const readers = shareHolder(share.readersOf);
      return `a share. To close it for all of ${readers}: ${closingCommand(readers, share)}`;
    }
    if (!this.#maySee(holder)) return this.#hidden("a policy");
    return `the ${name}. To close it${whole}${policyRemedy(holder, from)}`;
  }
}
