// Whom the region's records know, as decisions need them: with every policy that has a say, made
// ready once. All of it is forgotten whenever any record changes; what a text was compiled to is
// kept, since texts hardly ever change.
import { compilePolicy, type CompiledPolicy } from "../../access/compiled-policy.ts";
import type { AttachedPolicy } from "../../access/decide.ts";
import type { PolicyKind } from "../../access/policy-parse.ts";
import { assert } from "../../base/assert.ts";
import type { EpochMs } from "../../base/ids.ts";
import { LruCache } from "../../base/lru-cache.ts";
import type {
  AccessKeyRecord,
  AccessTokenRecord,
  ConsoleRevocations,
  IdentityProvider,
  NamedPolicy,
  PrincipalRecord,
  SharedPolicy,
} from "../../generated/record-types.ts";
import type { StateView } from "../../machine/state-view.ts";
import type { SecretRecord } from "../../secrets/secret.ts";
import { recordTables, readRecord } from "../../storage/codecs/record-table.ts";
import { holderOfIdentity, issuerId } from "./outside-identity.ts";
import { personId, type FederatedPerson } from "../../access/principal.ts";
import { digestOf } from "../../crypto/digest.ts";

type RecordsView = Pick<StateView, "record" | "counters" | "resourcePolicy" | "secret">;

export interface KnownPrincipal {
  readonly record: PrincipalRecord;
  /** Its own policies and those of its groups. */
  readonly identity: readonly AttachedPolicy[];
  readonly boundary: AttachedPolicy | undefined;
}

/** The id of the record that says so, in table `first-start`. */
export const administratorReplaced = "handed-over";

/** The id of the only record of table `region-stand-in`. */
export const standInId = "regions";

const rememberedRecords = 10_000;
const rememberedTexts = 10_000;
const rememberedProviders = 100;

export class KnownPrincipals {
  readonly #view: () => RecordsView;
  /** Of the records that the first three were made of. */
  #revision: number | undefined;
  readonly #principals = new LruCache<string, KnownPrincipal | "none">(rememberedRecords);
  readonly #keys = new LruCache<string, AccessKeyRecord | "none">(rememberedRecords);
  readonly #tokens = new LruCache<string, AccessTokenRecord | "none">(rememberedRecords);
  readonly #providers = new LruCache<string, IdentityProvider | "none">(rememberedProviders);
  readonly #policies = new LruCache<string, SharedPolicy | "none">(rememberedRecords);
  readonly #revocations = new LruCache<string, ConsoleRevocations | "none">(rememberedProviders);
  readonly #persons = new LruCache<string, number | "none">(rememberedRecords);
  #standsInFor: readonly string[] | undefined;
  readonly #compiled = new LruCache<string, CompiledPolicy>(rememberedTexts);

  constructor(view: () => RecordsView) {
    this.#view = view;
  }

  /** By its id, such as `user/alice`. */
  principal(id: string): KnownPrincipal | undefined {
    return this.#remembered(this.#principals, id, (view) => {
      const record = readRecord(view, recordTables.principal, id);
      return record && this.#known(view, record);
    });
  }

  accessKey(id: string): AccessKeyRecord | undefined {
    return this.#remembered(this.#keys, id, (view) => readRecord(view, recordTables.accessKey, id));
  }

  managedPolicy(name: string): SharedPolicy | undefined {
    return this.#remembered(this.#policies, name, (view) =>
      readRecord(view, recordTables.policy, name),
    );
  }

  /** Who vouches for callers, by name. */
  identityProvider(name: string): IdentityProvider | undefined {
    return this.#remembered(this.#providers, name, (view) =>
      readRecord(view, recordTables.identityProvider, name),
    );
  }

  /** The same, by how its tokens or certificates name it. */
  identityProviderOf(issuer: string): IdentityProvider | undefined {
    const found = readRecord(this.#view(), recordTables.identityIssuer, issuerId(issuer));
    return found && this.identityProvider(found.provider);
  }

  accessToken(id: string): AccessTokenRecord | undefined {
    return this.#remembered(this.#tokens, id, (view) =>
      readRecord(view, recordTables.accessToken, id),
    );
  }

  /** By the principal's `shareOf`. */
  consoleRevocations(id: string): ConsoleRevocations | undefined {
    return this.#remembered(this.#revocations, id, (view) =>
      readRecord(view, recordTables.consoleRevocations, id),
    );
  }

  /** How often a person's sessions were ended, by subject or by name. It only rises. */
  sessionsEndedOfPerson({ issuer, subject, name }: Omit<FederatedPerson, "sessionsEnded">): number {
    const countOf = (id: string): number =>
      this.#remembered(
        this.#persons,
        id,
        (view) => readRecord(view, recordTables.revocation, personRevocation(id).id)?.count,
      ) ?? 0;
    const byName = name === undefined ? 0 : countOf(personId({ issuer, subject: name }));
    return countOf(personId({ issuer, subject })) + byName;
  }

  /** Whether somebody besides the administrator of the configuration file looks after access. */
  isAdministratorReplaced(): boolean {
    return readRecord(this.#view(), recordTables.firstStart, administratorReplaced) !== undefined;
  }

  /** The regions whose requests this one accepts. */
  standsInFor(): readonly string[] {
    const view = this.#view();
    this.#forgetOld(view.counters().recordRevision ?? 0);
    this.#standsInFor ??= readRecord(view, recordTables.standIn, standInId)?.regions ?? [];
    return this.#standsInFor;
  }

  /** By its complete ARN in this region. */
  secretWithArn(arn: string): SecretRecord | undefined {
    const secret = this.#view().secret(arn.slice(arn.lastIndexOf(":") + 1, -"-xxxxxx".length));
    return secret?.arn === arn ? secret : undefined;
  }

  /** The policy that is attached to a secret; `kept` of one that is gone. */
  resourcePolicy(secret: SecretRecord, kept: string | undefined): AttachedPolicy | undefined {
    const { name, hasResourcePolicy, policyPrincipals: named } = secret;
    if (hasResourcePolicy !== true) return undefined;
    const text = kept ?? this.#view().resourcePolicy(name);
    if (text === undefined) return undefined;
    return { ...this.compiled("resource policy", text, "resource"), named };
  }

  /** Whose the credential with this public id is, as long as it is good. */
  holderOf(credential: string, now: EpochMs): string | undefined {
    const kept = this.accessKey(credential) ?? this.accessToken(credential);
    if (kept === undefined) {
      return holderOfIdentity(credential, now, (name) => this.identityProvider(name));
    }
    return kept.active && (kept.expiresAt ?? Infinity) > now ? kept.principal : undefined;
  }

  /**
   * A policy was checked when it was put. One that this release cannot read may deny something: it
   * is taken for one that denies everything.
   */
  compiled(name: string, text: string, kind: PolicyKind): AttachedPolicy {
    const key = `${kind} ${text}`;
    const known = this.#compiled.get(key);
    if (known !== undefined) return { name, policy: known };
    const compilation = compilePolicy(text, kind);
    const policy = compilation.ok ? compilation.policy : denyingAll(kind);
    this.#compiled.set(key, policy);
    return { name, policy };
  }

  #remembered<Found>(
    memory: LruCache<string, Found | "none">,
    id: string,
    read: (view: RecordsView) => Found | undefined,
  ): Found | undefined {
    const view = this.#view();
    this.#forgetOld(view.counters().recordRevision ?? 0);
    const known = memory.get(id);
    if (known !== undefined) return known === "none" ? undefined : known;
    const found = read(view);
    memory.set(id, found ?? "none");
    return found;
  }

  #forgetOld(revision: number): void {
    if (revision !== this.#revision) this.#standsInFor = undefined;
    if (this.#revision === revision) return;
    this.#revision = revision;
    const caches = [this.#principals, this.#keys, this.#tokens, this.#providers, this.#policies];
    for (const cache of [...caches, this.#revocations, this.#persons]) cache.clear();
  }

  #known(view: RecordsView, record: PrincipalRecord): KnownPrincipal {
    const groups = record.groups.flatMap(
      (name) => readRecord(view, recordTables.group, name) ?? [],
    );
    const holders = [record, ...groups];
    const shared = (name: string): AttachedPolicy => {
      const policy = readRecord(view, recordTables.policy, name);
      return this.compiled(name, policy?.document ?? "", "identity");
    };
    return {
      record,
      identity: holders.flatMap(({ policies, attachedPolicies }) => [
        ...policies.map(({ name, document }: NamedPolicy) =>
          this.compiled(name, document, "identity"),
        ),
        ...attachedPolicies.map(shared),
      ]),
      boundary: record.boundary === undefined ? undefined : shared(record.boundary),
    };
  }
}

/** The record of table `revocation` that counts how often a person's sessions were ended. */
export function personRevocation(
  person: string,
): Readonly<Record<"id" | "kind" | "subject", string>> {
  const [kind, subject] = ["person-sessions-ended", digestOf(person)];
  return { id: `${kind} ${subject}`, kind, subject };
}

function denyingAll(kind: PolicyKind): CompiledPolicy {
  const whom = kind === "resource" || kind === "trust" ? { Principal: "*" } : {};
  const what = kind === "trust" ? {} : { Resource: "*" };
  const statement = { Effect: "Deny", ...whom, Action: "*", ...what };
  const compilation = compilePolicy(JSON.stringify({ Statement: statement }), kind);
  assert(compilation.ok, "the policy that denies everything is one");
  return compilation.policy;
}
