// Turns a snapshot into variables with the one evaluator, under the rules of a read that the server
// resolves. It works in slices, so that one caller's references do not delay another's read.
import { exactNameIn, secretNameIn } from "../../base/arn.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { bindingOf, isUsable, referenceTo } from "./shared/binding.ts";
import {
  evaluateAsync,
  Evaluator,
  missingError,
  UnresolvedError,
  type Need,
  type Stored,
} from "./shared/evaluator.ts";
import { isGuardedInEnvironment, powerOf } from "./shared/guarded-names.ts";
import {
  isNamedByValue,
  maxEnvironmentBytes,
  originOf,
  sourcesIn,
  variablesOf,
  type Content,
  type Folder,
  type FolderSecret,
  type Variable,
} from "./shared/variables.ts";
import { refuseCall, RefusedError } from "../../contract/errors/errors.ts";
import { ResolveError, nameOf, type Reference } from "../../contract/references.ts";
import { hasStoredValue } from "../../core/secrets/owning-service.ts";
import { currentLabel, type SecretRecord } from "../../core/secrets/secret.ts";
import type { Resource } from "../../core/services/authorization/resource.ts";
import { planUntilApplied } from "../../core/services/change-records.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { enforce, isMet, own } from "../../core/services/requirements.ts";
import { secretResource } from "../../core/services/secrets/requirements.ts";
import { WorkSlices } from "../../core/services/work-slices.ts";
import { maySeeDefinition } from "./definitions.ts";
import { givesVariables, takeSnapshot, type Snapshot, type Target } from "./snapshot.ts";
import { ReadLimitError, Sources, versionIdOf, type Version, type SourceCache } from "./sources.ts";

/** Hidden ones included. Listed in docs/reference/limits.md. */
const maxVariables = 10_000;

export interface Rules {
  /**
   * What becomes of a secret that the caller may not read. `peek` reads it for its own variable,
   * but follows no reference into it, so that a written value cannot probe its keys or its size.
   * `inspect` reads it in any case.
   */
  readonly unreadable: "deny" | "skip" | "peek" | "inspect";
  /**
   * `skip` leaves references to outside and leased secrets to the client. `follow` reads them.
   * `readable` skips those that the caller may not read, so as not to reveal whether they exist.
   */
  readonly outside: "reject" | "skip" | "follow" | "readable";
  /** Overrides `outside` for leased secrets. */
  readonly leased?: "reject" | "skip";
  readonly cache?: SourceCache;
  /** Receives each value that is needed, under the name of its reference. */
  readonly links?: Map<string, Link>;
}

/** A value that a variable needs. Its secret may be missing, or outside the environment. */
export interface Link {
  readonly name: string;
  readonly reference: Reference;
  readonly versionId: string | undefined;
  /** Whether the value was read. Otherwise its references are unknown. */
  isOpen: boolean;
  readonly refersTo: Set<string>;
}

export class Resolution {
  readonly sources: Sources;
  readonly evaluator = new Evaluator("environment");
  readonly #call: OperationCall;
  readonly #snapshot: Snapshot;
  readonly #rules: Rules;
  readonly #slices: WorkSlices;
  readonly #members: ReadonlyMap<string, SecretRecord>;
  /** The links that lead to the value that is being evaluated, by depth. */
  readonly #path: Link[] = [];
  /** The size of the JSON object so far. */
  #bytes = 1;

  constructor(call: OperationCall, snapshot: Snapshot, rules: Rules) {
    this.sources = new Sources(call, rules.cache);
    this.#call = call;
    this.#snapshot = snapshot;
    this.#rules = rules;
    this.#slices = new WorkSlices(call.deps.clock, call.caller.deadlineMs, call.caller.signal);
    this.#members = new Map(
      snapshot.folders.flatMap(({ members }) => members.map((each) => [each.name, each] as const)),
    );
  }

  member(name: string): SecretRecord | undefined {
    return this.#members.get(name);
  }

  /** Call it first. Reads the secrets whose names do not say which variables they hold. */
  async variables(): Promise<ReadonlyMap<string, Variable>> {
    const folders: Folder[] = [];
    let count = 0;
    for (const { prefix, definition, members } of this.#snapshot.folders) {
      const secrets: FolderSecret[] = [];
      for (const member of members.filter(({ deletion }) => deletion === undefined)) {
        if (this.#slices.isOver()) await this.#slices.rest();
        const { name, labels } = member;
        const isNeeded = givesVariables(member) && isNamedByValue(prefix, member);
        const value = isNeeded ? this.#stored(name) : undefined;
        const secret = {
          name,
          value,
          versionId: labels.get(currentLabel),
          isLeased: !hasStoredValue(member),
        };
        secrets.push(secret);
        count += isNeeded ? sourcesIn(prefix, secret).length : 1;
        if (count > maxVariables) {
          throw new ReadLimitError(`It has more than ${maxVariables} variables`);
        }
      }
      folders.push({ prefix, definition, secrets });
    }
    const variables = variablesOf(folders);
    this.evaluator.binding = bindingOf(folders, variables);
    return variables;
  }

  render(variable: Pick<Variable, "secret" | "key">): Promise<Content> {
    const steps = this.evaluator.render([{ secretId: variable.secret.name, key: variable.key }]);
    return evaluateAsync(steps, (need) =>
      this.#slices.isOver()
        ? this.#slices.rest().then(() => this.#supply(need))
        : this.#supply(need),
    );
  }

  /** Reads what the variable needs. In the result, a skipped secret is the empty string. */
  async trace(variable: Variable): Promise<Content> {
    return this.#literal(variable) ?? (await this.render(variable));
  }

  /** Most values have neither a reference nor JSON, and need no evaluation. */
  #literal({ secret: { name }, key }: Pick<Variable, "secret" | "key">): string | undefined {
    if (key !== undefined || this.#slices.isOver()) return undefined;
    const value = this.#stored(name);
    return typeof value === "string" && !value.includes("{") ? value : undefined;
  }

  /** The value as a program may get it. Throws `ResolveError`. */
  async deliver(variable: Variable): Promise<string> {
    // First, so that only a caller who may read the variable learns its name from an error.
    const value = this.#literal(variable) ?? (await this.render(variable));
    referenceTo(variable);
    const { name } = variable;
    const { prefix = "", definition } = this.#snapshot.folders.at(-1) ?? {};
    const failure = (reason: string): ResolveError =>
      new ResolveError(`Cannot set ${name} from ${originOf(variable)}: ${reason}`);
    if (isGuardedInEnvironment(name) && definition?.allow.includes(name) !== true) {
      const remedy = quotedCommand("env update", prefix, { allow: name });
      throw failure(
        `it controls ${powerOf(name)}. Someone who manages ${prefix} can allow that with ${remedy}`,
      );
    }
    if (typeof value !== "string" || value.includes("\0")) throw failure("the value is binary");
    const { variable: maxOne, all } = maxEnvironmentBytes;
    if (Buffer.byteLength(`${name}=${value}`) > maxOne) {
      throw failure(`it is longer than ${maxOne} bytes`);
    }
    this.#bytes += Buffer.byteLength(JSON.stringify([name, value])) - 1;
    if (this.#bytes > all) throw new ReadLimitError(`It exceeds ${all} bytes`);
    return value;
  }

  #stored(secretId: string): Content | undefined {
    return this.#supply({ reference: { secretId }, chain: [secretId], from: undefined }).value;
  }

  #supply(need: Need): Stored {
    const [{ reference, chain }, { used }, { links }] = [need, this.#snapshot, this.#rules];
    const find = (name: string): SecretRecord | undefined =>
      this.#members.get(name) ??
      used.get(name) ??
      (this.#rules.outside === "follow" || this.#rules.outside === "readable"
        ? this.#call.deps.group.view.secret(name, "once")
        : undefined);
    // An ARN of any region names the local secret, so that a standby gives the same result.
    const name = exactNameIn(reference.secretId, (each) => find(each)?.arn);
    const secret = find(name);
    if (links === undefined) return this.#follow(need, name, secret);
    const id = nameOf({ ...reference, secretId: name });
    const versionId = secret && versionIdOf(secret, reference);
    const link = links.get(id) ?? {
      name,
      reference,
      versionId,
      isOpen: false,
      refersTo: new Set(),
    };
    links.set(id, link);
    this.#path[chain.length] = link;
    this.#path[chain.length - 1]?.refersTo.add(id);
    const stored = this.#follow(need, name, secret);
    link.isOpen ||= stored.value !== undefined;
    return stored;
  }

  #follow(
    { reference, chain, from }: Need,
    name: string,
    secret: SecretRecord | undefined,
  ): Stored {
    const { folders, contains } = this.#snapshot;
    const isOutside = from !== undefined && !contains(name) && !isUsable(folders, name, from);
    if (isOutside && this.#rules.outside === "readable") {
      const mayRead = secret
        ? this.sources.mayRead(secret, reference)
        : isMet(this.#call, [this.#toReadAbsent(name)]);
      if (!mayRead) return { name };
    } else if (isOutside && this.#rules.outside !== "follow") {
      if (this.#rules.outside === "skip") return { name };
      const remedy = quotedCommand("env update", folders.at(-1)?.prefix ?? "", {
        use: secretNameIn(reference.secretId),
      });
      throw new UnresolvedError(
        chain,
        `that secret is outside the environment. To allow it, run ${remedy}`,
      );
    }
    if (secret !== undefined) return this.#read(secret, reference, chain);
    if (this.#rules.unreadable === "deny") enforce(this.#call, [this.#toReadAbsent(name)]);
    throw missingError(chain, "there is no such secret in this region");
  }

  #toReadAbsent(name: string): ReturnType<typeof own> {
    const context = { secretId: name };
    const absent = secretResource(this.#call, context);
    const resource = absent && { ...absent, readFor: this.#readFor(name) };
    return own({ operation: "GetSecretValue", context }, resource);
  }

  /** The source is named only if it is in a definition that the caller may see. */
  #readFor(name: string): Resource["readFor"] {
    const { folders } = this.#snapshot;
    const home = folders.at(-1);
    if (home?.definition === undefined) return undefined;
    const included = home.definition.include.find((prefix) => name.startsWith(prefix));
    const isUsed = folders.some(
      ({ prefix, definition }) =>
        definition?.uses.includes(name) && maySeeDefinition(this.#call, prefix),
    );
    return { environment: home.prefix, source: included ?? (isUsed ? name : undefined) };
  }

  #read(secret: SecretRecord, version: Version, chain: readonly string[]): Stored {
    const [{ unreadable, outside, leased = outside }, { name }] = [this.#rules, secret];
    if (unreadable === "deny" && !this.sources.mayRead(secret, version)) {
      const folder = this.#snapshot.folders.find(({ prefix }) => name.startsWith(prefix));
      this.sources.requireReadable(secret, version, folder?.prefix, this.#readFor(name));
    }
    const versionId = versionIdOf(secret, version);
    if (versionId === undefined) throw missingError(chain, "it is deleted, or has no such version");
    if (!hasStoredValue(secret)) {
      if (leased === "skip") return { name };
      throw new UnresolvedError(
        chain,
        `that secret is leased, so only ${quotedCommand("run")} and templates can use it`,
      );
    }
    const isOpen =
      unreadable === "inspect" ||
      (unreadable === "peek" && chain.length === 1) ||
      this.sources.mayRead(secret, version);
    return isOpen ? this.sources.open(secret, versionId) : { name };
  }
}

/** Why each included folder is missing: it may be mistyped, or not replicated to this region. */
export function missingFolders({ folders }: Snapshot): readonly string[] {
  return folders
    .slice(0, -1)
    .filter(({ definition, members }) => !definition && !members.some(givesVariables))
    .map(
      ({ prefix }) =>
        `The included folder ${prefix} has no secret and no definition in this region`,
    );
}

export function requireFolders(snapshot: Snapshot): void {
  const [missing] = missingFolders(snapshot);
  if (missing !== undefined) throw new ResolveError(missing);
}

/** All variables with their values, or an error. The reads are recorded. */
export async function resolveAll(
  call: OperationCall,
  snapshot: Snapshot,
): Promise<ReadonlyMap<Variable, string>> {
  requireFolders(snapshot);
  const resolution = new Resolution(call, snapshot, { unreadable: "deny", outside: "reject" });
  const values = new Map<Variable, string>();
  for (const variable of (await resolution.variables()).values()) {
    values.set(variable, await resolution.deliver(variable));
  }
  resolution.sources.record();
  return values;
}

/** Repeats `read` with a new snapshot if one of its versions has gone meanwhile. */
export function withSnapshot<Result>(
  call: OperationCall,
  target: Target,
  read: (snapshot: Snapshot) => Promise<Result>,
  take: () => Promise<Snapshot> = () => takeSnapshot(call, target),
): Promise<Result> {
  const isList = typeof target !== "string";
  const name = isList ? target.join(", ") : target;
  // The caller can still read a list of folders with ListSecrets and GetSecretValue.
  const notListed = (error: unknown): never => {
    const isRebuilding = error instanceof RefusedError && error.refusal.code === "index_rebuilding";
    if (!isList || !(isRebuilding || error instanceof ResolveError)) throw error;
    throw refuseCall("folders_not_listed", { reason: error.message.replace(/\.$/, "") });
  };
  return planUntilApplied({}, () => take().then(read, notListed)).catch((error: unknown) => {
    if (isList && error instanceof ReadLimitError) notListed(error);
    if (!(error instanceof ResolveError)) throw error;
    throw refuseCall("environment_unresolved", { name, reason: error.message });
  });
}
