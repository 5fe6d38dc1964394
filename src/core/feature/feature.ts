// A feature is one value that says all that it adds to a node. node/features.ts lists them, and
// docs/internals/architecture.md describes each extension point.
import type { ServiceJobDeps } from "../services/background-job.ts";
import type { NodeIdentity } from "../storage/recovery.ts";
import type { RegionIdentity } from "../../base/arn.ts";
import type { ServicesWithUsage } from "../services/notes/access-report.ts";
import { RaftNode } from "../consensus/runtime/raft-node.ts";
import { Dispatcher } from "../services/dispatch/dispatcher.ts";
import { RegionHealth } from "../health/region-health.ts";
import type { Clock } from "../../base/clock.ts";
import type { Log } from "../observability/log.ts";
import { NodeMetrics, type Metric } from "../observability/node-metrics.ts";
import type { Caller } from "../services/authorization/caller.ts";
import type { Handlers, HandlersFor } from "../services/operation-call.ts";
import { type StreamName, type OperationName, operations } from "../../contract/operations.ts";
import type { Checks, Extensions, Hooks, Served } from "../services/extensions.ts";
import type { DependentFinders } from "../services/dependents.ts";
import type { StatusResponse } from "../../generated/public-contract.ts";
import type { NodeHealth } from "../transport/https/monitoring.ts";
import type { NodeReport } from "../../contract/health/finding.ts";
import type { ReceivedRequest, ForwardedResponse } from "../consensus/raft-group.ts";
import type { AuthenticatorDeps } from "../api/auth/authenticator.ts";
import { Pipeline } from "../api/pipeline.ts";
import { TrustedProxies } from "../api/auth/client-address.ts";
import type { RouteHandler } from "../transport/https/listen.ts";
import type { MisdirectedWrites } from "../api/misdirected-writes.ts";
import type { StoredTable } from "../storage/codecs/record-table.ts";
import type { RequirementTable, PendingRequirements } from "../services/requirements.ts";
import type { StateKind, storedState } from "../../contract/stored-state.ts";
import type { CheckOf } from "../../contract/health/checks.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import { assert } from "../../base/assert.ts";

/** What a feature is built from. `Config` is the part of the configuration that it reads. */
export interface NodeParts<Config = object> extends ServiceJobDeps {
  readonly configuration: Config & NodeIdentity & RegionIdentity;
  readonly services: ServicesWithUsage;
  readonly raft: RaftNode;
  readonly dispatcher: Dispatcher;
  readonly health: RegionHealth;
  readonly clock: Clock;
  readonly log: Log;
  /** Stops the node. It is only for replicated state that is found to be corrupt. */
  readonly onFatal: (error: unknown) => void;
  readonly metrics: Pick<NodeMetrics, "countLimit">;
  /** What an earlier feature in the list offers to those that need it. */
  providedBy<Provided>(feature: { start(node: never): { readonly provides?: Provided } }): Provided;
}

export type Stream = (caller: Caller, request: object) => AsyncIterable<object>;

/** What a feature adds once it runs. Its background jobs join the node's list by themselves. */
export interface Running {
  readonly handlers?: Handlers;
  readonly streams?: Partial<Record<StreamName, Stream>>;
  readonly checks?: Checks;
  readonly metrics?: readonly Metric[];
  readonly hooks?: Hooks;
  /** Further fields of `Status`, of `/healthz`, and of the report that the health checks read. */
  readonly status?: () => Partial<StatusResponse>;
  readonly health?: () => Partial<NodeHealth>;
  readonly report?: () => Partial<NodeReport>;
  /** Tries now what it otherwise tries daily, because `doctor` asks. Takes at most 3 seconds. */
  readonly recheck?: () => Promise<void>;
  /** Serves a request of another member. Undefined if it is not this feature's. */
  readonly servePeer?: (request: ReceivedRequest) => Promise<ForwardedResponse> | undefined;
  readonly console?: WebConsole;
  /** Routes on the HTTPS port that need no sign-in, with keys as in `HttpsSettings.routes`. */
  readonly routes?: (proxies: TrustedProxies) => readonly (readonly [string, RouteHandler])[];
  readonly activity?: Activity;
  readonly misdirected?: MisdirectedWrites;
  readonly provides?: unknown;

  /** Opens its ports, once every feature has started. */
  readonly listen?: () => Promise<void>;
  /** Called when entries were applied, or leadership may have changed. Cheap. */
  readonly poll?: () => void;
  /** The first step of a shutdown, while the node still leads and serves. */
  readonly beforeStop?: () => Promise<void> | void;
  /** Once the node takes no more calls. Resolves when none of its work is in progress. */
  readonly close?: () => Promise<unknown>;
  /** The last step, after the node's last audit record. */
  readonly finish?: () => Promise<unknown> | undefined;
}

export interface Activity {
  /** Whether the node serves for the active region. An election does not change that. */
  isActive(): boolean;
  /** Whether it does so although a standby may have taken over. Cheap. */
  isUnconfirmed(): boolean;
}

export interface WebConsole {
  readonly credentials: AuthenticatorDeps["console"];
  /** Serves `/console`. Undefined if the console is switched off. */
  route(front: {
    readonly pipeline: Pipeline;
    readonly proxies: TrustedProxies;
  }): RouteHandler | undefined;
}

export interface Feature<Node = never> {
  readonly name: string;
  /** The features whose code it imports, also in `shared/`. They come earlier in the list. */
  readonly needs?: readonly Feature[];
  /** The hooks that its own code calls. Only a hook can reach a later feature. */
  readonly calls?: readonly (keyof Hooks)[];
  /** One for each operation and stream that it serves. */
  readonly requirements?: Partial<Extensions["requirements"]>;
  readonly tables?: Readonly<Record<string, StoredTable>>;
  /** Finds what of its own stops working without a secret. It is empty if nothing does. */
  readonly dependents: DependentFinders;
  /** Synchronous, so that no job or call runs before every feature has started. */
  readonly start: (node: Node) => Running;
}

type Implemented<Key extends string, Names extends string, Table> = [Names] extends [never]
  ? unknown
  : Readonly<Record<Key, Table>>;

/** A handler for each of the operations that a feature has requirements for. */
type Serving<Names> = Implemented<
  "handlers",
  Names & OperationName,
  HandlersFor<Names & OperationName>
> &
  Implemented<"streams", Names & StreamName, Record<Names & StreamName, Stream>>;

type UnsharedKind = {
  [Kind in StateKind]: (typeof storedState)[Kind]["scope"] extends "identities" ? never : Kind;
}[StateKind];

/** Keeps the feature's own types, and does not compile if one of its operations has no handler. */
export function defineFeature<
  Node,
  Started extends Running & Serving<Names>,
  Names extends Served = never,
>(
  feature: Omit<Feature, "requirements" | "start" | "tables"> & {
    /** Only the core's tables replicate with the identities. */
    readonly tables?: Readonly<Record<string, StoredTable<UnsharedKind>>>;
    readonly requirements?: RequirementTable<Names, PendingRequirements>;
    readonly start: (node: Node) => Started;
  },
): typeof feature {
  return feature;
}

type OperationsOf<Each> = Each extends { requirements?: infer Table } ? keyof Table : never;
type ChecksOf<Each> = Each extends {
  start(node: never): { checks: (evidence: never) => Promise<infer Found> };
}
  ? keyof Found
  : never;

/** The operations and health checks of the contract that no feature of a list has. */
export type MissingFrom<List extends readonly Feature[]> =
  | Exclude<Served, OperationsOf<List[number]>>
  | Exclude<CheckOf<"leader">, ChecksOf<List[number]>>;

export function tablesOf(features: readonly Feature[]): readonly StoredTable[] {
  return features.flatMap(({ tables = {} }) => Object.values(tables));
}

/** The result has no hooks yet. `extend` adds those of each feature that has started. */
export function extensionsOf(features: readonly Feature[]): Extensions {
  const unimplemented = (operation: string) => () => {
    throw refuseCall("operation_unimplemented", { operation });
  };
  const requirements = Object.fromEntries([
    ...Object.keys(operations).map((name) => [name, unimplemented(name)]),
    ...features.flatMap((each) => Object.entries(each.requirements ?? {})),
  ]) as Extensions["requirements"];
  const finders = features.flatMap((each) => Object.entries(each.dependents));
  return { requirements, dependents: Object.fromEntries(finders) };
}

export function extend(extensions: Extensions, hooks: Hooks = {}): void {
  for (const [name, hook] of Object.entries(hooks) as [keyof Hooks, unknown][]) {
    const earlier = extensions[name];
    const isList = Array.isArray(hook);
    assert(isList || earlier === undefined, `only one feature supplies ${name}`);
    Object.assign(extensions, { [name]: isList ? [earlier ?? [], hook].flat() : hook });
  }
}
