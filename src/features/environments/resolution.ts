// Turns a snapshot of an environment into variables and their values.
//
// The evaluator in shared/ understands references, but reads nothing: it requests each secret that
// it needs. A `Resolution` serves those requests on the server. For example, if `shop/prod/URL` is
// `https://{{holdfast:keys/MAIL}}@mail`, the evaluator requests `shop/prod/URL` and then
// `keys/MAIL`. For each request, the resolution checks that the environment may refer to the secret
// and that the caller may read it, and then decrypts it.
//
// `Rules` says what happens if one of those checks fails. A program's read must then fail, whereas
// a dry run skips the secret and continues. A skipped secret evaluates to the empty string.
//
// A resolution pauses between time slices, so that a large environment does not delay other calls.
import { exactNameIn, secretNameIn } from "../../base/arn.ts";
import {
  bindingOf,
  describeOutside,
  leasedReason,
  mayReferOutside,
  referenceTo,
} from "./shared/binding.ts";
import {
  Delivery,
  describeMissingFolders,
  ReadLimitError,
  requireAllowed,
} from "./shared/delivery.ts";
import {
  evaluateAsync,
  Evaluator,
  missingError,
  UnresolvedError,
  type Need,
  type Stored,
} from "./shared/evaluator.ts";
import {
  isNamedByValue,
  originsIn,
  variablesOf,
  type Content,
  type Folder,
  type FolderSecret,
  type Variable,
} from "./shared/variables.ts";
import { refuseCall, RefusedError } from "../../contract/errors/errors.ts";
import { ResolveError, nameOf, type Reference } from "../../contract/references.ts";
import { markIn } from "../../contract/sensitive.ts";
import { hasStoredValue } from "../../core/secrets/owning-service.ts";
import { currentLabel, type SecretRecord } from "../../core/secrets/secret.ts";
import type { Resource } from "../../core/services/authorization/resource.ts";
import { planUntilApplied } from "../../core/services/change-records.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { enforce, isMet, own, type Permission } from "../../core/services/requirements.ts";
import { secretResource } from "../../core/services/secrets/requirements.ts";
import { WorkSlices } from "../../core/services/work-slices.ts";
import { maySeeDefinition } from "./definitions.ts";
import { givesVariables, ownFolder, takeSnapshot, type Snapshot, type Target } from "./snapshot.ts";
import { Sources, findVersionId, type SourceCache } from "./sources.ts";
import { leasedLoginKeys } from "../../contract/leases.ts";
import { kindOf } from "../../core/services/extensions.ts";

/** Overridden variables also count toward this limit. See docs/reference/limits.md. */
const maxVariables = 10_000;

export interface Rules {
  /**
   * Says what to do with a secret that the caller may not read.
   *
   * - `deny` throws the denial.
   * - `skip` does not decrypt the secret.
   * - `peek` decrypts the secret to evaluate its own variables, but skips references to it.
   *   Otherwise a caller could write `{{holdfast:./db#token}}`, and learn from the outcome whether
   *   the unreadable `db` has that key, or how long its value is.
   * - `inspect` decrypts the secret as if the caller could read it.
   */
  readonly unreadable: "deny" | "skip" | "peek" | "inspect";
  /**
   * With `peek`, this function selects the references to unreadable secrets that are followed after
   * all. It gets the name of the referring secret. The value stays concealed
   * (`Stored.isConcealed`).
   */
  readonly followsFrom?: ((referrer: string) => boolean) | undefined;
  /**
   * Says what to do with a reference to a secret that is neither in the environment's folders nor
   * allowed by `uses`.
   *
   * - `reject` throws `ResolveError`.
   * - `skip` does not follow the reference.
   * - `follow` treats the secret like any other.
   * - `readable` follows the reference only if the caller may read a secret of that name, so that
   *   the outcome does not reveal whether other secrets exist.
   */
  readonly outside: "reject" | "skip" | "follow" | "readable";
  /**
   * Says how to treat a reference to a leased secret. The default is `skip` if `outside` is `skip`,
   * and `reject` otherwise. With `keys`, the secret gives empty values under the keys that a leased
   * login has, so that a mistyped key fails.
   */
  readonly leased?: "reject" | "skip" | "keys";
  readonly cache?: SourceCache;
  /**
   * The resolution adds a link to this map for each value that the evaluator requests. The key is
   * the link's ID, which is the reference as text, such as `shop/prod/db#password`.
   */
  readonly links?: Map<string, Link>;
}

/**
 * A link stands for one value in the graph of an environment's references: a whole secret, or one
 * JSON key of it. The secret may be missing, or lie outside the environment.
 */
export interface Link {
  /** This is the secret's name, even if the reference has its ARN. */
  readonly name: string;
  readonly reference: Reference;
  /** The ID is undefined if the resolution did not find the secret or the version. */
  readonly versionId: string | undefined;
  /** A link is open once its value is decrypted. Until then, its references are unknown. */
  isOpen: boolean;
  /** Holds the IDs of the links to which this value refers directly. */
  readonly refersTo: Set<string>;
  /** Names the outside secrets to which this value refers, although no definition allows it. */
  readonly undeclared: Set<string>;
}

export class Resolution {
  readonly sources: Sources;
  readonly evaluator = new Evaluator("environment");
  readonly #call: OperationCall;
  readonly #snapshot: Snapshot;
  readonly #rules: Rules;
  readonly #slices: WorkSlices;
  readonly #members: ReadonlyMap<string, SecretRecord>;
  /**
   * Holds the link that was last recorded at each depth of nested references. The evaluator works
   * depth first, so the link at depth 1 is the value that refers to a new link at depth 2.
   */
  readonly #path: Link[] = [];
  readonly #concealed = new Map<Stored, Stored>();
  readonly #delivery = new Delivery();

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

  /**
   * Finds the environment's variables. Call this method before you evaluate any of them, because it
   * also tells the evaluator what `./` means. It decrypts only the secrets whose values decide the
   * names of their variables, such as a JSON object `db` that gives DB_USER and DB_PASSWORD.
   */
  async variables(): Promise<ReadonlyMap<string, Variable>> {
    const folders: Folder[] = [];
    let count = 0;
    for (const { prefix, definition, members } of this.#snapshot.folders) {
      const secrets: FolderSecret[] = [];
      for (const member of members.filter(({ deletion }) => deletion === undefined)) {
        if (this.#slices.isOver()) await this.#slices.rest();
        const { name, labels, tags } = member;
        const needsValue = givesVariables(member) && isNamedByValue(prefix, member);
        const value = needsValue ? this.#readStored(name) : undefined;
        const secret = {
          name,
          value,
          mark: markIn(tags),
          versionId: labels.get(currentLabel),
          isLeased: !hasStoredValue(member),
        };
        secrets.push(secret);
        count += needsValue ? originsIn(prefix, secret).length : 1;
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

  /** Evaluates a variable with the evaluator. Throws `ResolveError`. */
  render(variable: { secret: { name: string }; key?: string }): Promise<Content> {
    const steps = this.evaluator.render([{ secretId: variable.secret.name, key: variable.key }]);
    return evaluateAsync(steps, (need) =>
      this.#slices.isOver()
        ? this.#slices.rest().then(() => this.#supply(need))
        : this.#supply(need),
    );
  }

  /** Evaluates a variable like `render`, but bypasses the evaluator for plain text. */
  async trace(variable: Variable): Promise<Content> {
    return this.#readLiteral(variable) ?? (await this.render(variable));
  }

  /**
   * Returns the variable's value if it contains neither a reference nor a JSON object, as is true
   * of most values. Returns undefined otherwise, and also when it is time for `render` to pause.
   */
  #readLiteral({ secret: { name }, key }: Pick<Variable, "secret" | "key">): string | undefined {
    if (key !== undefined || this.#slices.isOver()) return undefined;
    const value = this.#readStored(name);
    return typeof value === "string" && !value.includes("{") ? value : undefined;
  }

  /**
   * Evaluates a variable, and checks that a program may receive it. `guarded` says whether a
   * guarded name needs the definition's consent. Throws `ResolveError`.
   */
  async deliver(variable: Variable, guarded: "check" | "allow" = "check"): Promise<string> {
    // Read the value before the checks below, because their errors reveal the variable's name. A
    // caller who may not read the variable then gets a denial instead of one of those errors.
    const value = this.#readLiteral(variable) ?? (await this.render(variable));
    // This call throws if two secrets have an equal claim to the variable.
    referenceTo(variable);
    if (guarded === "check") requireAllowed(variable, this.#snapshot.folders);
    return this.#delivery.add(variable, value);
  }

  #readStored(secretId: string): Content | undefined {
    return this.#supply({ reference: { secretId }, chain: [secretId], from: undefined }).value;
  }

  /** Serves one request of the evaluator. A result without a value skips the secret. */
  #supply(need: Need): Stored {
    // An ARN of any region names the local secret, so that a standby gives the same result.
    const name = exactNameIn(need.reference.secretId, (each) => this.#findSecret(each)?.arn);
    const secret = this.#findSecret(name);
    // The link is recorded first, so that the graph also has the references that fail.
    const link = this.#recordLink(need, name, secret);
    const stored = this.#follow(need, name, secret);
    if (link !== undefined && stored.value !== undefined) link.isOpen = true;
    return stored;
  }

  #findSecret(name: string): SecretRecord | undefined {
    const captured = this.#members.get(name) ?? this.#snapshot.used.get(name);
    if (captured !== undefined) return captured;
    const { outside } = this.#rules;
    const looksOutside = outside === "follow" || outside === "readable";
    return looksOutside ? this.#call.deps.group.view.secret(name, "once") : undefined;
  }

  #recordLink(
    { reference, chain }: Need,
    name: string,
    secret: SecretRecord | undefined,
  ): Link | undefined {
    const { links } = this.#rules;
    if (links === undefined) return undefined;
    // A label can have the same text as a version ID, so a label gets a mark of its own.
    const id =
      nameOf({ ...reference, secretId: name }) + (reference.versionStage ? " (label)" : "");
    const versionId = secret && findVersionId(secret, reference);
    const link = links.get(id) ?? {
      name,
      reference,
      versionId,
      isOpen: false,
      refersTo: new Set(),
      undeclared: new Set(),
    };
    links.set(id, link);
    const depth = chain.length;
    this.#path[depth] = link;
    this.#path[depth - 1]?.refersTo.add(id);
    return link;
  }

  /** Applies the rule for outside secrets, and then reads the secret. */
  #follow(
    { reference, chain, from }: Need,
    name: string,
    secret: SecretRecord | undefined,
  ): Stored {
    const { folders, contains } = this.#snapshot;
    const isOutside =
      from !== undefined && !contains(name) && !mayReferOutside(folders, name, from);
    if (isOutside) this.#path[chain.length - 1]?.undeclared.add(secretNameIn(reference.secretId));
    const rule = isOutside ? this.#rules.outside : "follow";
    if (rule === "skip") return { name };
    if (rule === "reject") {
      throw new UnresolvedError(chain, describeOutside(folders, reference.secretId));
    }
    if (rule === "readable") {
      const mayRead = secret
        ? this.sources.mayRead(secret, reference)
        : isMet(this.#call, [this.#toReadAbsent(name)]);
      if (!mayRead) return { name };
    }
    if (secret !== undefined) return this.#read(secret, { reference, chain, from });
    if (this.#rules.unreadable === "deny") enforce(this.#call, [this.#toReadAbsent(name)]);
    throw missingError(chain, "there is no such secret in this region");
  }

  /** Returns the permission that a caller needs to learn that no secret has this name. */
  #toReadAbsent(name: string): Permission {
    const context = { secretId: name };
    const absent = secretResource(this.#call, context);
    const resource = absent && { ...absent, readFor: this.#denialContext(name) };
    return own({ operation: "GetSecretValue", context }, resource);
  }

  /**
   * Returns the environment and the source that a denial of this secret should mention. The source
   * is the entry of `include` or `uses` that brings the secret into the environment, such as
   * `shared/`. It is left out unless it appears in a definition that the caller may see.
   */
  #denialContext(name: string): Resource["readFor"] {
    const { folders } = this.#snapshot;
    const home = ownFolder(this.#snapshot);
    if (home.definition === undefined) return undefined;
    const included = home.definition.include.find((prefix) => name.startsWith(prefix));
    const isUsed = folders.some(
      ({ prefix, definition }) =>
        definition?.uses.includes(name) && maySeeDefinition(this.#call, prefix),
    );
    return { environment: home.prefix, source: included ?? (isUsed ? name : undefined) };
  }

  /**
   * Applies the rules for unreadable and leased secrets, and decrypts the version if they allow.
   */
  #read(secret: SecretRecord, { reference: version, chain, from }: Need): Stored {
    const { unreadable, outside, leased = outside } = this.#rules;
    const { name } = secret;
    if (unreadable === "deny" && !this.sources.mayRead(secret, version)) {
      const folder = this.#snapshot.folders.find(({ prefix }) => name.startsWith(prefix));
      this.sources.requireReadable(secret, version, folder?.prefix, this.#denialContext(name));
    }
    const versionId = findVersionId(secret, version);
    if (versionId === undefined) throw missingError(chain, "it is deleted, or has no such version");
    if (!hasStoredValue(secret)) {
      if (leased === "skip") return { name };
      if (leased === "keys") return { name, value: this.#emptyLogin(secret, chain) };
      throw new UnresolvedError(chain, leasedReason);
    }
    const isForOwnVariable = chain.length === 1;
    const mayDecrypt =
      unreadable === "inspect" ||
      (unreadable === "peek" && isForOwnVariable) ||
      this.sources.mayRead(secret, version);
    if (mayDecrypt) return this.sources.open(secret, versionId);
    const isFollowed = from !== undefined && this.#rules.followsFrom?.(from) === true;
    return isFollowed ? this.#conceal(this.sources.open(secret, versionId)) : { name };
  }

  #emptyLogin(secret: SecretRecord, chain: Need["chain"]): string {
    const kind = kindOf(this.#call.deps.extensions.secretKinds, secret);
    const absent = kind ? kind.absentKeys(this.#call, secret) : [];
    if (absent === undefined) {
      throw new UnresolvedError(chain, "the leased login has no superuser's secret");
    }
    const keys = leasedLoginKeys.filter((key) => !absent.includes(key));
    return JSON.stringify(Object.fromEntries(keys.map((key) => [key, ""])));
  }

  /** Returns the same object for each use of a version, so that its JSON is parsed only once. */
  #conceal(opened: Stored): Stored {
    const concealed = this.#concealed.get(opened) ?? { ...opened, isConcealed: true };
    this.#concealed.set(opened, concealed);
    return concealed;
  }
}

export function findMissingFolders({ folders }: Snapshot): readonly string[] {
  return describeMissingFolders(folders, ({ members }) => members.some(givesVariables));
}

export function requireFolders(snapshot: Snapshot): void {
  const [missing] = findMissingFolders(snapshot);
  if (missing !== undefined) throw new ResolveError(missing);
}

/** Resolves every variable for a program, and records the reads. Throws if any variable fails. */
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
  resolution.sources.recordReads();
  return values;
}

/**
 * Takes a snapshot and passes it to `read`. If a version in the snapshot is removed before `read`
 * has decrypted it, both steps are repeated. A `ResolveError` becomes `environment_unresolved`.
 *
 * A plain list of folders gets `folders_not_listed` instead if it exceeds a limit or the index is
 * being rebuilt. A client of 0.9.0 then falls back on ListSecrets and GetSecretValue.
 */
export function withSnapshot<Result>(
  call: OperationCall,
  target: Target,
  read: (snapshot: Snapshot) => Promise<Result>,
  take: () => Promise<Snapshot> = () => takeSnapshot(call, target),
): Promise<Result> {
  const isList = typeof target !== "string";
  const name = isList ? target.join(", ") : target;
  const failListing = (error: unknown): never => {
    const isRebuilding = error instanceof RefusedError && error.refusal.code === "index_rebuilding";
    if (!isList || !(isRebuilding || error instanceof ResolveError)) throw error;
    throw refuseCall("folders_not_listed", { reason: error.message.replace(/\.$/, "") });
  };
  // `planUntilApplied` repeats the read with a new snapshot if it throws `records_changed`.
  return planUntilApplied({}, () => take().then(read, failListing)).catch((error: unknown) => {
    if (isList && error instanceof ReadLimitError) failListing(error);
    if (!(error instanceof ResolveError)) throw error;
    throw refuseCall("environment_unresolved", { name, reason: error.message });
  });
}
