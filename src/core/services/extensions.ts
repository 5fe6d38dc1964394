// What the features of a node add to the core, as the services see it. The core reads it at the
// time of a call, and names no feature. core/feature/feature.ts is the features' side.
import type { CallName, OperationName, ResponseOf, RequestOf } from "../../contract/operations.ts";
import type {
  RequirementTable,
  PendingRequirements,
  CallerInState,
  Permission,
} from "./requirements.ts";
import type { FindConditions } from "./conditions.ts";
import type { OperationCall } from "./operation-call.ts";
import type { SecretCommand, Step } from "../machine/change-secrets.ts";
import type { Reply } from "../machine/command.ts";
import type { SecretRecord, SecretTarget } from "../secrets/secret.ts";
import type { VersionChoice } from "../secrets/queries/get-secret-value.ts";
import type { ServiceDeps } from "./deps.ts";
import { owningServiceOf } from "../secrets/owning-service.ts";
import type { NamedPerson } from "./authorization/persons.ts";
import type { NodeReport, Verdict } from "../../contract/health/finding.ts";
import type { Principal } from "../access/principal.ts";
import type { FindExpiries } from "./expiries.ts";

/** Every operation and stream, including those between nodes. */
export type Served = CallName | OperationName;

export interface Extensions {
  /** An operation that no feature serves throws `operation_unimplemented`. */
  readonly requirements: RequirementTable<Served, PendingRequirements>;
  readonly conditions: readonly FindConditions[];
  readonly expiries: readonly FindExpiries[];
  /** By owning service. */
  readonly secretKinds: Map<string, SecretKind>;
  readonly holdings: Holdings[];
  readonly primaries: IsPrimaryIn[];
  /** Each throws `RefusedError` if some region that has these identities cannot keep a share. */
  readonly shareChecks: ((call: OperationCall) => Promise<void>)[];
  readonly watchAccess: readonly WatchAccess[];
  readonly checks: Checks[];
  readonly environments: Environments | undefined;
  readonly knownCallers: ((call: OperationCall) => CallersAround) | undefined;
}

/** The callers that ListSecretAccess would try for a folder. Undefined if it would be denied. */
export type CallersAround = (folder: string) => Promise<
  | {
      readonly callers: readonly (readonly [name: string, Principal])[];
      readonly isPartial: boolean;
    }
  | undefined
>;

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
  /** Returns every permission that this reader needs in order to read the whole environment. */
  readonly permissions: (reader: CallerInState) => readonly Permission[];
}

/**
 * The core's operations on secrets call these hooks wherever an environment is involved. Each hook
 * may throw `RefusedError`. features/environments/DESIGN.md lists their callers.
 */
export interface Environments {
  /**
   * Checks a change that may put a definition into effect. If it does, the hook returns the step
   * that marks the definition as accepted, which the batch must apply after the secret's other
   * steps.
   */
  readonly acceptanceOf: (call: OperationCall, planned: PlannedSecret) => Promise<Step | undefined>;
  /**
   * Checks a single command. If the command puts a definition into effect, the hook proposes it
   * together with the step that accepts the definition, and returns the reply. Otherwise the hook
   * returns undefined, and the core must propose the command itself.
   */
  readonly proposeChecked: (
    call: Omit<OperationCall, "keyring">,
    command: SecretCommand,
  ) => Promise<Reply | undefined>;
  /** Runs the checks of environments that a batch requests, and returns their response fields. */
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
  read(
    call: OperationCall,
    secret: SecretRecord,
    choice: VersionChoice,
  ): Promise<ResponseOf<"GetSecretValue">>;
  /**
   * Whether something outside the region still depends on the secret, so that a purge must wait.
   */
  isInUse(secret: SecretRecord): boolean;
  /** Ends that use, for a secret that is scheduled for deletion. Throws if it cannot. */
  release(call: OperationCall, secret: SecretRecord): Promise<void>;
  /** The encoded principal that its superuser secret is read as. */
  superuserReader(secret: SecretRecord): Uint8Array;
  /** The kind that `cluster exposed` lists it as, while stolen keys reveal what it has produced. */
  exposureOf(secret: SecretRecord): string | undefined;
}

export function kindOf({ extensions }: ServiceDeps, secret: SecretRecord): SecretKind | undefined {
  return extensions.secretKinds.get(owningServiceOf(secret) ?? "");
}

/** Asks another region whether it has taken the secret over. Undefined if it does not respond. */
export type IsPrimaryIn = (region: string, name: string) => Promise<boolean | undefined>;

/** Called before a change. Its result, called after it, names other ways to what was lost. */
export type WatchAccess = (call: OperationCall, holder: string) => () => Promise<readonly string[]>;

/** What a caller has in a feature, and what would outlast their access. */
export interface Holdings {
  /** On the leader: revokes those of a leaver. The result is added to the response of Offboard. */
  offboard(
    call: OperationCall,
    who: { readonly holder: string; readonly person?: NamedPerson | undefined },
    options: { readonly dryRun: boolean },
  ): Promise<Partial<ResponseOf<"Offboard">>>;
  /** A message for each that may outlast the revocation of a grant on `prefix`. */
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

/** Runs on the leader, and reads a bounded number of rows. Several features may add to a check. */
export type Checks<Name extends string = never> = (
  evidence: Evidence,
) => Promise<Readonly<Record<Name, Verdict>>>;
