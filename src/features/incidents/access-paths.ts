// The ways in which a principal can make one call: as itself, or through a chain of roles.
import { recordIdOf, type Principal } from "../../core/access/principal.ts";
import { definitionName } from "../../contract/environment-definition.ts";
import type { CallName } from "../../contract/operations.ts";
import type { PrincipalRecord } from "../../generated/record-types.ts";
import { maxChainLength } from "../../core/services/access/manage-sessions.ts";
import { checksToDescribe } from "../../core/services/authorization/resource.ts";
import { requirementsOf } from "../../core/services/dispatch/requirements.ts";
import type { Needs } from "../../core/services/extensions.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { allowSources } from "../../core/services/prediction/allow-sources.ts";
import { asSession } from "../../core/services/prediction/callers.ts";
import { predicting, type Step } from "../../core/services/prediction/predict.ts";
import { findReadScopes } from "../../core/services/prediction/read-scope.ts";
import { isMet } from "../../core/services/requirements.ts";
import { WorkSlices } from "../../core/services/work-slices.ts";

export interface AccessPath {
  readonly through: readonly string[];
  readonly reasons: readonly string[];
  readonly conditions: readonly string[];
}

/** A caller's name, which is unique, and how to find its paths. */
export type Candidate = readonly [string, (paths: AccessPaths) => Promise<readonly AccessPath[]>];

export interface WantedCall {
  readonly operation: CallName;
  readonly request: object;
  /** Set if the call reads an environment. With `findsReaders`, any way to read it counts. */
  readonly environment?:
    | (Needs & { readonly name: string; readonly findsReaders: boolean })
    | undefined;
  /** A secret that the call reads and that has no resource policy. It rules most principals out. */
  readonly essential?: string | undefined;
  /** Another call that gives the same access, if the caller also meets `condition`. */
  readonly detour?: (WantedCall & { readonly condition: string }) | undefined;
}

function readsIn(folder: string, { resource }: Step): boolean {
  return resource?.named.startsWith(folder) === true && resource.named !== definitionName(folder);
}

export class AccessPaths {
  readonly #call: OperationCall;
  readonly #wanted: WantedCall;
  readonly #slices: WorkSlices;
  readonly #findScope: ReturnType<typeof findReadScopes>;
  /** The best path from a session of each role that has one. It starts with that role. */
  #roles = new Map<string, AccessPath>();
  #namedSessions: readonly (readonly [role: string, name: string])[] = [];

  constructor(call: OperationCall, wanted: WantedCall) {
    this.#call = call;
    this.#wanted = wanted;
    this.#findScope = findReadScopes(call.deps);
    this.#slices = new WorkSlices(call.deps.clock, call.caller.deadlineMs);
  }

  /** A session of the role, and one for each name that policies give its sessions. */
  sessionsOf(role: PrincipalRecord): readonly Principal[] {
    const names = this.#namedSessions
      .filter(([each]) => each === role.name)
      .map(([, name]) => name);
    return [undefined, ...new Set(names)].map((name) => asSession(this.#call.deps, role, name));
  }

  /** `policies` may name sessions. A caller chooses its session's name, so those are tried too. */
  async followRoles(roles: readonly PrincipalRecord[], policies: string): Promise<void> {
    const named = policies.matchAll(/:assumed-role\/([^/"]+)\/([^"]+)/g);
    this.#namedSessions = Array.from(named, ([, role = "", name = ""]) => [role, name]);
    const sessions = roles.flatMap((role) => this.sessionsOf(role));
    for (let length = 0, isGrowing = true; isGrowing && length < maxChainLength; length += 1) {
      const next = new Map(this.#roles);
      for (const session of sessions) await this.#extend(next, session);
      isGrowing = [...next].some(([role, path]) => this.#roles.get(role) !== path);
      this.#roles = next;
    }
  }

  direct(principal: Principal): Promise<AccessPath | undefined> {
    return this.#predict(principal, this.#wanted);
  }

  async of(principal: Principal): Promise<readonly AccessPath[]> {
    const isToken = principal.kind === "web_identity";
    const paths = isToken ? [] : await this.#withoutRoles(principal);
    const operation = isToken ? "AssumeRoleWithWebIdentity" : "AssumeRole";
    for (const [role, rest] of this.#roles) {
      const request = { role, sessionName: "session" };
      const first = await this.#predict(principal, { operation, request });
      if (first) paths.push({ ...rest, conditions: [...first.conditions, ...rest.conditions] });
    }
    return paths;
  }

  /** For one of `sessionsOf`. */
  async ofSession(session: Principal): Promise<readonly AccessPath[]> {
    const { name = "-" } = session.session ?? {};
    const named = name === "-" ? [] : [`if the session is named ${name}`];
    const paths = await this.of(session);
    return paths.map((path) => ({ ...path, conditions: [...path.conditions, ...named] }));
  }

  /** The detour is listed only if the wanted call is denied, or depends on more conditions. */
  async #withoutRoles(principal: Principal): Promise<AccessPath[]> {
    const direct = await this.direct(principal);
    const paths = direct === undefined ? [] : [direct];
    const { detour } = this.#wanted;
    if (detour === undefined || direct?.conditions.length === 0) return paths;
    const other = await this.#predict(principal, detour);
    const isImplied = direct?.conditions.every((each) => other?.conditions.includes(each));
    if (other === undefined || isImplied === true) return paths;
    return [...paths, { ...other, conditions: [...other.conditions, detour.condition] }];
  }

  async #extend(paths: Map<string, AccessPath>, session: Principal): Promise<void> {
    const role = recordIdOf(session.arn);
    if (paths.get(role)?.conditions.length === 0) return;
    for (const path of await this.ofSession(session)) {
      if (path.conditions.length >= (paths.get(role)?.conditions.length ?? Infinity)) continue;
      paths.set(role, { ...path, through: [role, ...path.through] });
    }
  }

  async #predict(principal: Principal, wanted: WantedCall): Promise<AccessPath | undefined> {
    const { deps } = this.#call;
    const { operation, request, environment, essential } = wanted;
    if (this.#slices.isOver()) await this.#slices.rest();
    if (essential && !this.#findScope(principal).couldRead(essential)) return undefined;
    const steps: Step[] = [];
    const isAllowed = async (favours: "caller" | "policy"): Promise<boolean> => {
      const call = predicting(deps, principal, favours, (step) => steps.push(step));
      if (environment?.findsReaders) return isMet(call, environment.toBeReader(call));
      return (
        isMet(call, await requirementsOf(call, operation, request)) &&
        isMet(call, environment?.permissions(call) ?? [])
      );
    };
    if (!(await isAllowed("caller"))) return undefined;
    const sources = allowSources(deps, principal);
    // The caller may have no right to see the grants on an environment's other sources.
    const shown = environment
      ? steps.filter((step) => readsIn(environment.name, step))
      : steps.slice(0, 1);
    const applying = shown.flatMap((step) => step.applying);
    const reasons = applying.flatMap(({ source, policy, place, statement }) => {
      if (source === "resource") return [`${policy}, statement ${place + 1}`];
      return sources.filter((each) => each.statement === statement).map(({ name }) => name);
    });
    // Without an assumption, the less favourable evaluation would only repeat the first.
    const isCertain = !steps.some((step) => step.hasAssumptions) || (await isAllowed("policy"));
    const conditions = isCertain ? [] : steps.flatMap((step) => this.#conditionsOf(step));
    return { through: [], reasons: [...new Set(reasons)], conditions: [...new Set(conditions)] };
  }

  /** A policy of a key or role is quoted only to a caller who may read it. */
  #conditionsOf({ resource, applying }: Step): readonly string[] {
    const subject = resource?.role
      ? { ...resource, role: undefined, entity: resource.role }
      : resource;
    const toRead = (subject ? checksToDescribe(subject) : []).map(({ action }) => ({
      action,
      resource: subject,
    }));
    return applying
      .filter(({ assumed }) => assumed.length > 0)
      .map(({ source, policy, statement, assumed }) => {
        const isHidden = source === "resource" && !isMet(this.#call, toRead);
        const text = isHidden ? `a condition of the ${policy} holds` : assumed.join(" and ");
        return `${statement.effect === "allow" ? "if" : "unless"} ${text}`;
      });
  }
}
