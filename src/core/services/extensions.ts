// Declares the hooks through which the core calls features, and a feature calls a later one. The
// core names no feature, so it does not depend on which features a node has. A hook exists only
// once its feature has started, so look it up each time that you serve a call.
import type { CallName, OperationName, ResponseOf, RequestOf } from "../../contract/operations.ts";
import type {
  RequirementTable,
  PendingRequirements,
  CallerInState,
  Permission,
} from "./requirements.ts";
import type { FindConditions } from "./conditions.ts";
import type { Principal } from "../access/principal.ts";
import type { OperationCall } from "./operation-call.ts";
import type { Step } from "../machine/change-secrets.ts";
import type { Reply, Command } from "../machine/command.ts";
import type { SecretRecord, SecretTarget } from "../secrets/secret.ts";
import type { VersionChoice } from "../secrets/queries/get-secret-value.ts";
import type { DependentFinders } from "./dependents.ts";
import type { ServiceDeps } from "./deps.ts";
import { owningServiceOf } from "../secrets/owning-service.ts";
import type { NamedPerson } from "./authorization/persons.ts";
import type { NodeReport, Verdict } from "../../contract/health/finding.ts";
import type { FindExpiries } from "./expiries.ts";
import type { Key } from "../../generated/record-types.ts";
import type { PlannedRecords } from "./change-records.ts";
import type { EpochMs } from "../../base/ids.ts";
import type { Sync } from "../../generated/record-types.ts";

/** Every operation and stream, including those between nodes. */
export type Served = CallName | OperationName;

/**
 * A feature supplies hooks in `Running.hooks`, and names those that it calls in `Feature.calls`.
 * Any number of features may add to a list. Every other hook has at most one supplier.
 */
export interface Hooks {
  /** Lasting problems that webhooks announce, such as an overdue rotation. */
  readonly conditions?: readonly FindConditions[];
  /** The kinds of things that expire. */
  readonly expiries?: readonly FindExpiries[];
  readonly secretKinds?: readonly SecretKind[];
  readonly holdings?: readonly Holdings[];
  readonly environments?: Environments | undefined;
  readonly watchAccess?: WatchAccess;
  readonly findSilenced?: FindSilenced;
  readonly syncs?: Syncs;
  readonly applicationKeys?: ApplicationKeys;
  readonly otherRegions?: OtherRegions;
}

export interface Extensions extends Hooks {
  /**
   * Gives the permissions that each operation requires. If no feature serves an operation, its
   * entry throws `operation_unimplemented`.
   */
  readonly requirements: RequirementTable<Served, PendingRequirements>;
  readonly dependents: DependentFinders;
}

/**
 * Describes what a command or a batch is about to do to one secret. Applying `steps` turns the
 * record `before` into the record `after`. A record is undefined if the secret does not exist then.
 */
export interface PlannedSecret {
  readonly before: SecretRecord | undefined;
  readonly after: SecretRecord | undefined;
  readonly steps: readonly Step[];
}

/**
 * Describes what any reader of an environment needs. The names are not filtered by the caller's
 * permissions, so check those before you put a name into a response.
 */
export interface Needs {
  /** Names the secrets that a read decrypts to resolve the variables. */
  readonly secrets: ReadonlySet<string>;
  /** Names the included folders, and the secrets in `uses` to which a value refers. */
  readonly sources: readonly string[];
  /** Names the secrets in `uses` to which no value refers. */
  readonly unused: readonly string[];
  /** Returns every permission that this caller needs for GetEnvironment to serve it whole. */
  readonly permissions: (reader: CallerInState) => readonly Permission[];
  /** Returns what a caller needs to count as a reader, through any of the ways to read. */
  readonly toBeReader: (caller: CallerInState) => Iterable<Permission>;
}

/**
 * The core's operations on secrets call these hooks wherever an environment is involved. Each hook
 * may throw `RefusedError`. features/environments/DESIGN.md lists their callers.
 */
export interface Environments {
  /**
   * If the change gives an environment a new definition, this hook checks the definition and
   * returns a step that marks it as accepted. The batch must apply that step after the secret's
   * other steps.
   */
  readonly acceptanceOf: (call: OperationCall, planned: PlannedSecret) => Promise<Step | undefined>;
  /**
   * Every command passes through this hook. If the command may affect an environment, the hook
   * checks and proposes it, and returns the reply. Otherwise the hook returns undefined, and the
   * core must propose the command in the same turn.
   */
  readonly guardWrite: (
    call: Pick<OperationCall, "deps" | "caller">,
    command: Command,
  ) => Promise<Reply> | undefined;
  /**
   * A batch can request checks of how it affects environments. This hook runs those checks, and
   * returns the results as fields of the response.
   */
  readonly reviewBatch: (
    call: OperationCall,
    request: RequestOf<"ChangeSecrets">,
    planned: ReadonlyMap<string, PlannedSecret>,
  ) => Promise<Omit<ResponseOf<"ChangeSecrets">, "results">>;
  /**
   * Finds what a reader of the environment needs. Returns undefined if the folder has no definition
   * or cannot be examined, for example because it exceeds a limit.
   */
  readonly needsOf: (call: OperationCall, folder: string) => Promise<Needs | undefined>;
  /** Serves GetSecretValue for an environment. The value is a JSON object of its variables. */
  readonly readAsSecret: (
    call: OperationCall,
    environment: SecretTarget,
    choice: VersionChoice,
  ) => Promise<ResponseOf<"GetSecretValue">>;
  /** Serves DescribeSecret for an environment. */
  readonly describeAsSecret: (
    call: OperationCall,
    environment: SecretTarget,
  ) => Promise<ResponseOf<"DescribeSecret">>;
}

/**
 * A kind of secret whose value is produced for each reader: contract/secret-kinds.ts lists them.
 */
export interface SecretKind {
  /** Every secret of this kind has this owning service. */
  readonly owningService: string;
  read(
    call: OperationCall,
    secret: SecretRecord,
    choice: VersionChoice,
  ): Promise<ResponseOf<"GetSecretValue">>;
  /**
   * Returns the JSON keys that a value of this kind may have, but that this secret's lack. Returns
   * undefined if the superuser's secret is gone, so that there can be no value at all.
   */
  absentKeys(call: OperationCall, secret: SecretRecord): readonly string[] | undefined;
  /**
   * Whether something outside the region still depends on the secret, so that a purge must wait.
   */
  isInUse(secret: SecretRecord): boolean;
  /**
   * Removes whatever makes `isInUse` true, such as leased logins in a database. The secret must
   * already be scheduled for deletion. Throws if the secret remains in use.
   */
  release(call: OperationCall, secret: SecretRecord): Promise<void>;
  /**
   * A leased secret creates its logins with the credentials in a second secret, the superuser's.
   * Returns the encoded principal with whose permissions Holdfast reads that second secret.
   */
  superuserReader(secret: SecretRecord): Uint8Array;
  /**
   * After a theft of the region's keys, a thief may know a working value of this secret, such as a
   * leased password. If so, this method returns the word that `cluster exposed` shows for the
   * secret, such as "lease".
   */
  exposureOf(secret: SecretRecord): string | undefined;
}

export function kindOf(kinds: Hooks["secretKinds"], secret: SecretRecord): SecretKind | undefined {
  const owner = owningServiceOf(secret);
  return kinds?.find(({ owningService }) => owningService === owner);
}

export interface SyncedVariable {
  readonly name: string;
  /** The value is undefined if it was not read, as for a variable that the sync leaves out. */
  readonly value: string | undefined;
  /** The first part is the variable's own stored value. The others are the values it refers to. */
  readonly parts: readonly {
    /** This is the reference as text, such as `shop/prod/db#password`. */
    readonly id: string;
    readonly secret: SecretRecord;
    readonly versionId: string;
    readonly key: string | undefined;
    readonly isSetting: boolean;
    readonly refers: boolean;
  }[];
  /** The variable overrides these inherited secrets, or keys of them. */
  readonly overridden: readonly { readonly name: string; readonly key: string | undefined }[];
}

/** The dry run of a batch calls these functions for each sync that the batch reaches. */
export interface Syncs {
  /** Whether the sync is paused or failing. */
  readonly isStopped: (deps: ServiceDeps, sync: Sync) => boolean;
  /** Returns a sentence if the sync would stop at an environment with these variables. */
  readonly findProblem: (sync: Sync, variables: readonly SyncedVariable[]) => string | undefined;
}

export interface KeyPlan {
  readonly key: Key;
  readonly records: PlannedRecords;
  /** State time (`group.stateTime()`). */
  readonly now: EpochMs;
}

export interface ApplicationRotation {
  /** The regions that must receive the new version before it encrypts. */
  readonly awaitedRegions: readonly string[];
  /** Applications got no new version, because the key has reached their limit of versions. */
  readonly onlySecrets?: true;
}

/**
 * The core's operations on keys call these hooks, so that a key's material for applications follows
 * the key's life. Each plans its writes in the records of the core's own change.
 */
export interface ApplicationKeys {
  planCreation(plan: KeyPlan): void;
  /**
   * Throws if the key is in use, and only another region can rotate it. `destruction` is a request
   * that also destroys the retired material for secrets.
   */
  planRotation(
    plan: KeyPlan,
    cause: "schedule" | "request" | "destruction" | "force",
  ): ApplicationRotation;
  planDestruction(plan: KeyPlan): void;
  /**
   * Throws if an application may have used the key. The plan of the deletion must call the returned
   * function, which throws if the first use has happened in the meantime.
   */
  requireUnused(keyId: string): Promise<(plan: KeyPlan) => void>;
  /** Returns the fields that this material adds to the key's metadata. */
  describe(keyId: string): { lastUsedDate?: EpochMs; currentKeyMaterialId?: string };
  /** Tells the leader that another region has returned versions, which may need its attention. */
  checkSoon(): void;
}

/** What another region has of a key. `state` is empty if it lacks the key. */
export interface KeyReport {
  readonly state: string;
  readonly versionIds: readonly string[];
  readonly usedAt: number | undefined;
}

/** All that the core and the features that precede replication may ask of the linked regions. */
export interface OtherRegions {
  /** Asks whether the region has taken the secret over. Undefined if it does not respond. */
  readonly isPrimaryIn: (region: string, name: string) => Promise<boolean | undefined>;
  /** Returns the reports by key ID, or undefined if the region does not respond. */
  readonly askAboutKeys: (
    region: string,
    keyIds: readonly string[],
  ) => Promise<ReadonlyMap<string, KeyReport> | undefined>;
}

/**
 * The core calls this hook before a change that reduces the access of `holder`, and calls the
 * returned function after the change. That function returns warnings about the access that remains.
 * For example, a user may lose a policy for `shop/`, but still read it through a grant.
 */
export type WatchAccess = (call: OperationCall, holder: string) => () => Promise<readonly string[]>;

/** What a holder has lost. An offboarding takes everything, also in a dry run. */
export type Loss = "nothing" | "access" | "ownership" | "everything";

interface LostAccess {
  readonly prefix: string;
  readonly loss: Loss;
  readonly isHolder: (principal: Principal) => boolean;
}

/**
 * A webhook sends with its creator's rights. Returns those that the loss stops, each with the
 * command that deletes it.
 */
export type FindSilenced = (
  call: CallerInState,
  lost: LostAccess,
) => readonly Readonly<Record<"name" | "command", string>>[];

/**
 * Holdings are what a feature has issued to a caller, such as leased database logins. They can keep
 * working after the caller has lost access to Holdfast.
 */
export interface Holdings {
  /**
   * Revokes the holdings of the person or principal that is being offboarded. This method runs on
   * the leader, and its result is added to the response of Offboard.
   */
  offboard(
    call: OperationCall,
    who: { readonly holder: string; readonly person?: NamedPerson | undefined },
    options: { readonly dryRun: boolean },
  ): Promise<Partial<ResponseOf<"Offboard">>>;
  /**
   * Returns warnings about the holdings that may still work after a grant on `prefix` is revoked. A
   * warning must name a secret through `shown`, which hides the names that the caller may not see.
   */
  outlasting?(prefix: string, shown: (secretName: string) => string): Promise<readonly string[]>;
}

/** What one evaluation of the health checks reads. */
export interface Evidence {
  readonly deps: ServiceDeps;
  /** Who will read the findings. */
  readonly caller: OperationCall["caller"];
  /** By node ID. Undefined for a member that sent no report. */
  readonly reports: ReadonlyMap<string, NodeReport | undefined>;
}

/**
 * Evaluates a feature's health checks on the leader, and must read a bounded number of rows.
 * Several features may report problems under the name of the same check.
 */
export type Checks<Name extends string = never> = (
  evidence: Evidence,
) => Promise<Readonly<Record<Name, Verdict>>>;
