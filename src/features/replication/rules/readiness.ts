// Assesses what would break if this region were lost now and another had to take over. It takes up
// to two passes over the secrets, one over the policies, and one call to the other region.
import { arnIn } from "../../../base/arn.ts";
import type { RegionPair } from "../../../contract/health/readiness-checks.ts";
import type {
  IdentityProvider,
  KnownRegion,
  ReportedFinding,
  StoredRule,
} from "../../../generated/record-types.ts";
import { sharedSecrets } from "../../../core/services/walk-secrets.ts";
import type { RegionSetup } from "../known-regions.ts";
import { Findings } from "./findings.ts";
import { namesOnly, regionalPolicies } from "./regional-policies.ts";
import { addSetupFindings, mayFetchKeys } from "./regional-setup.ts";

import { superuserOf, superuserReader } from "../../../core/services/secrets/superusers.ts";
import { isLivePrimary, dependenciesOf } from "./rules.ts";
import { fetchTargetStatus, type TargetStatus, isDisabledKey } from "./target-status.ts";
import { isLinkError, type LinkRequest, type RegionWire } from "../region-wire.ts";
import {
  copyRegions,
  isOwed,
  isReplica,
  hasSameKeyIn,
  replicaKeyId,
  type RegionCopy,
} from "../../../core/secrets/placement.ts";
import type { SecretRecord } from "../../../core/secrets/secret.ts";
import type { OperationCall } from "../../../core/services/operation-call.ts";
import { urlAddress } from "../../../core/services/outbound-hosts.ts";
import { principalIn } from "../../../core/services/principal-codec.ts";
import {
  isMatched,
  rulesFor,
  standbyRulesWith,
} from "../../../core/services/authorization/replication-rules.ts";
import { activeRegion, isTakeoverOpen } from "../../../core/services/regions/new-secrets.ts";
import { isSharedWith } from "../peer-gaps.ts";
import { contentsOf } from "../../../core/services/all-records.ts";
import { signOnClients } from "../../../core/services/access/sign-on-clients.ts";
import { recordsIn } from "../../../core/storage/codecs/record-table.ts";
import { recordTables } from "../../../core/storage/codecs/record-tables.ts";
import { replicationTables } from "../tables.ts";
import { producedKindOf } from "../../../core/secrets/owning-service.ts";
import { EnvironmentSources } from "./environment-sources.ts";
import type { BackupStatus } from "../../../generated/public-contract.ts";
import { assessKeys, listUnsentKeys } from "../../encryption/api.ts";

export interface Readiness {
  /** Secrets whose primary region this is. */
  readonly secrets: number;
  readonly inSync: number;
  /** Secrets whose primary region is another. They are not assessed. */
  readonly replicas: number;
  /** Secrets that the rules cover, and how many of them are in sync or have failed. */
  readonly ruleSecrets: number;
  readonly ruleInSync: number;
  readonly ruleFailed: number;
  readonly findings: readonly ReportedFinding[];
}

export interface ReadinessRequest {
  readonly to: KnownRegion;
  readonly maxLagSeconds: number;
  /** The link's last error. If it is set, the assessment does not call the other region. */
  readonly trouble: string | undefined;
  /** Replicas that receive no updates. A failover would bring them back as they are. */
  readonly stranded: readonly string[];
  /** What the other region needs to have set up. */
  readonly setup: RegionSetup;
  readonly backup: BackupStatus | undefined;
  /** The last contact with that region, if this node has had one. */
  readonly heardAt: number | undefined;
}

/** Throws `timed_out` if the caller disconnects. */
export async function assessReadiness(
  call: OperationCall,
  wire: RegionWire,
  { to, maxLagSeconds, trouble, stranded, setup, backup, heardAt }: ReadinessRequest,
): Promise<Readiness> {
  const { view } = call.deps.group;
  const survey = new Survey(call, to.region, maxLagSeconds);
  const { findings } = survey;
  for (const name of stranded) {
    findings.add("failed_replica", `${name}: its replica receives no updates`);
  }
  let replicas = 0;
  for await (const secret of sharedSecrets(view, () => true, call.caller)) {
    survey.sources.visit(secret);
    if (isLivePrimary(secret)) survey.visit(secret);
    else if (isReplica(secret)) replicas += 1;
    if (isLeftIn(to.region, secret, call)) findings.add("primary_inactive", secret.name);
  }
  await survey.sources.addMissing(findings);
  for await (const policy of regionalPolicies(view, survey.regions)) survey.addPolicy(policy);
  for await (const [each] of contentsOf(view, recordTables.identityProvider)) {
    survey.addProvider(each);
  }
  const status = trouble ?? (await orTrouble(fetchTargetStatus(wire, to, survey.question())));
  if (typeof status !== "string") {
    survey.compareClocks(status.now);
    const keys = await assessKeys(call.deps, to.region, backup);
    for (const each of keys.doomed) findings.add("key_deletion_pending", each);
    for (const each of keys.enabled) findings.add("key_not_disabled", each);
    for (const each of keys.unusable) findings.add("application_key_unusable", each);
    for (const each of keys.withoutBackup) findings.add("application_key_without_backup", each);
  } else if (heardAt !== undefined) {
    const unsent = await listUnsentKeys(call.deps, heardAt);
    for (const each of unsent) findings.add("application_key_unusable", each);
  }
  return { ...survey.result(status, setup), replicas };
}

/**
 * Stores the findings in the other region, so that a failover there can show them. Examples name
 * secrets, so they go only to a region that shares identities. Link errors are ignored, because the
 * next assessment reports again.
 */
export async function reportFindings(
  { deps }: OperationCall,
  wire: RegionWire,
  { to, findings }: { readonly to: KnownRegion; readonly findings: readonly ReportedFinding[] },
): Promise<void> {
  if (findings.some(({ kind }) => kind === "unreachable")) return;
  const isTrusted = isSharedWith(deps.group.view, to.region);
  const report = replicationTables.readinessReport.encode({
    findings: findings
      // Omit findings about the target's health, which it can check for itself.
      .filter(({ kind }) => !kind.startsWith("target_"))
      .map((each) => (isTrusted ? each : { ...each, examples: [] })),
    reportedAt: deps.clock.now(),
  });
  const assessment = replicationTables.readinessReport.encode({
    findings: findings.map((each) => ({ ...each, examples: [] })),
    reportedAt: deps.clock.now(),
  });
  await orTrouble(fetchTargetStatus(wire, to, { report, assessment }));
}

/** A failover misses a secret that had not arrived, and clients here cannot change it later. */
function isLeftIn(region: string, secret: SecretRecord, { deps }: OperationCall): boolean {
  const { view } = deps.group;
  if (secret.placement?.home !== region || activeRegion(view) !== deps.identity.region) {
    return false;
  }
  return isTakeoverOpen(view, region) && isMatched(standbyRulesWith(view, region), secret);
}

async function orTrouble(asking: Promise<TargetStatus>): Promise<TargetStatus | string> {
  try {
    return await asking;
  } catch (error) {
    if (!isLinkError(error)) throw error;
    return error instanceof Error ? error.message : String(error);
  }
}

type ReplicaState = "in_sync" | "failed" | "pending";

class Survey {
  readonly regions: RegionPair;
  readonly sources: EnvironmentSources;
  readonly #call: OperationCall;
  readonly #rules: readonly StoredRule[];
  /** A replica that has been pending since this time or earlier counts as lagging. */
  readonly #lateBefore: number;
  readonly findings = new Findings();
  /** Findings that apply only with, or only without, the other region as this one's stand-in. */
  readonly #conditional = new Findings();
  readonly #counts = { secrets: 0, inSync: 0, ruleSecrets: 0, ruleInSync: 0, ruleFailed: 0 };
  readonly #dependencies = new Set<string>();
  /** The secrets that each rotation function rotates. */
  readonly #functions = new Map<string, string[]>();
  readonly #keys = new Set<string>();
  /** By name, for the providers whose keys a node fetches. */
  readonly #providerHosts = new Map<string, string>();
  /** The other regions that have replicas. */
  readonly #holders = new Set<string>();
  #hasRegionalPolicy = false;

  constructor(call: OperationCall, to: string, maxLagSeconds: number) {
    const { identity, group, clock } = call.deps;
    this.#call = call;
    this.sources = new EnvironmentSources(call, to);
    this.regions = { from: identity.region, to };
    this.#rules = rulesFor(group.view, to);
    this.#lateBefore = clock.now() - maxLagSeconds * 1_000;
  }

  visit(secret: SecretRecord): void {
    const { name } = secret;
    const isByRule = isMatched(this.#rules, secret);
    const copy = this.#copyOf(secret);
    const state = stateOf(secret, copy);
    this.#counts.secrets += 1;
    if (state === "in_sync") this.#counts.inSync += 1;
    if (isByRule) {
      this.#countForRule(state);
      for (const each of dependenciesOf(this.#call, secret)) this.#dependencies.add(each);
    }
    if (copy === undefined) {
      const isAboutToGetOne = isByRule && secret.createdAt > this.#lateBefore;
      if (!isAboutToGetOne) this.findings.add("no_replica", name);
      return;
    }
    if (state === "failed") this.findings.add("failed_replica", `${name}: ${copy.failure}`);
    if (state === "pending" && pendingSince(secret, copy) <= this.#lateBefore) {
      this.findings.add("lagging_replica", name);
    }
    for (const { region } of copyRegions(secret)) this.#holders.add(region);
    this.#visitAccess(secret, copy);
    this.#visitRotation(secret);
  }

  /** A minute is far longer than a response takes, and less than a signature allows. */
  compareClocks(theirs: number): void {
    const minutes = Math.trunc((theirs - this.#call.deps.clock.now()) / 60_000);
    const text = `${this.regions.to} is ${Math.abs(minutes)} min ${minutes > 0 ? "ahead" : "behind"}`;
    if (minutes !== 0) this.findings.add("clock_differs", text);
  }

  addPolicy(name: string): void {
    this.#hasRegionalPolicy = true;
    this.#conditional.add("regional_policy", name);
  }

  addProvider({ name, kind, keys, keysUrl, issuer }: IdentityProvider): void {
    const host = urlAddress(keysUrl ?? issuer)?.host;
    if (kind === "oidc" && keys === undefined && host) this.#providerHosts.set(name, host);
  }

  question(): LinkRequest<"readiness"> {
    const { from, to } = this.regions;
    // A key that is disabled here too is assumed to be disabled on purpose.
    const keys = [...this.#keys].filter(
      (id) => !isDisabledKey(this.#call.deps, arnIn(id, to, from)),
    );
    return { functions: [...this.#functions.keys()], keys, wantsHealth: true };
  }

  /** `status`: the other region's response, or why there is none. */
  result(status: TargetStatus | string, setup: RegionSetup): Omit<Readiness, "replicas"> {
    for (const name of this.#dependencies) {
      const secret = this.#call.deps.group.view.secret(name);
      if (secret === undefined || isMatched(this.#rules, secret)) continue;
      if (!isLivePrimary(secret)) continue;
      this.#countForRule(stateOf(secret, this.#copyOf(secret)));
    }
    if (typeof status === "string") this.findings.add("unreachable", status);
    else {
      this.#addFindingsOf(status);
      this.#addGapsOf(status);
      this.#addHealthOf(status, setup);
    }
    return { ...this.#counts, findings: this.findings.list() };
  }

  #addFindingsOf(status: TargetStatus): void {
    const { findings } = this;
    const { to } = this.regions;
    if (!status.sharesIdentities) findings.add("identities_not_shared", to);
    for (const key of status.unusableKeys) findings.add("key_unusable", key);
    for (const name of status.missingFunctions) {
      for (const secret of this.#functions.get(name) ?? []) {
        findings.add("rotation_function_missing", `${secret}: ${name}`);
      }
    }
    if (!this.#hasRegionalPolicy) return;
    findings.adopt(this.#conditional, status.standsIn ? "replica_key_differs" : "regional_policy");
  }

  #addGapsOf({ linked }: TargetStatus): void {
    for (const region of linked.length > 0 ? this.#holders : []) {
      if (region !== this.regions.to && !linked.includes(region)) {
        this.findings.add("link_missing", region);
      }
    }
  }

  #addHealthOf({ health, standsIn }: TargetStatus, setup: RegionSetup): void {
    const { findings } = this;
    const { to } = this.regions;
    // A replication rule promises a failover that is transparent to applications. Clients of
    // explicit replicas address the replica's own region, as on AWS.
    const isTransparent = this.#rules.length > 0;
    if (isTransparent && !standsIn) findings.add("stand_in_missing", to);
    // A region with other identities reports no health, and `identities_not_shared` says so.
    if (health === undefined) return;
    for (const each of health.failing) findings.add("target_failing", each);
    for (const each of health.atRisk) findings.add("target_at_risk", each);
    this.#addProvidersOf(health, setup);
    const needed = isTransparent
      ? setup
      : { ...setup, hostNames: [], certifiedNames: [], consoleUrls: [] };
    const clients = signOnClients(recordsIn(this.#call.deps.group.view));
    const hasSignOn = clients.length + setup.ssoProviders.length > 0;
    addSetupFindings(findings, { to, needed, found: health, hasSignOn });
  }

  #addProvidersOf(found: RegionSetup, needed: RegionSetup): void {
    for (const [name, host] of this.#providerHosts) {
      if (mayFetchKeys(needed, host) && !mayFetchKeys(found, host)) {
        this.findings.add("provider_not_allowed", `provider/${name}: ${host}`);
      }
    }
  }

  #countForRule(state: ReplicaState): void {
    this.#counts.ruleSecrets += 1;
    if (state === "in_sync") this.#counts.ruleInSync += 1;
    if (state === "failed") this.#counts.ruleFailed += 1;
  }

  #visitAccess(secret: SecretRecord, copy: RegionCopy): void {
    const { name, hasResourcePolicy } = secret;
    const { from, to } = this.regions;
    const keyId = replicaKeyId(secret, copy);
    if (keyId !== undefined) this.#keys.add(arnIn(keyId, from, to));
    if (!hasSameKeyIn(secret, to)) this.#conditional.add("replica_key_differs", name);
    const policy = hasResourcePolicy && this.#call.deps.group.view.resourcePolicy(name);
    if (policy && namesOnly(policy, this.regions)) this.addPolicy(`secret ${name} policy`);
  }

  #visitRotation(secret: SecretRecord): void {
    const { name, rotation } = secret;
    if (producedKindOf(secret) !== undefined) {
      this.#visitSuperuser(secret);
    }
    if (rotation?.isEnabled !== true) return;
    const functionName = rotation.functionArn.split(":")[6] ?? "";
    const rotated = this.#functions.get(functionName) ?? [];
    rotated.push(name);
    this.#functions.set(functionName, rotated);
    this.#visitSuperuser(secret);
  }

  #visitSuperuser(secret: SecretRecord): void {
    const { name } = secret;
    const superuser = superuserOf(this.#call, secret);
    if (superuser === undefined) return;
    // If the superuser secret is a replica here, its own primary region must replicate it.
    if (!isReplica(superuser) && this.#copyOf(superuser) === undefined) {
      this.findings.add("rotation_superuser_missing", name);
    }
    if (!isSharedPrincipal(superuserReader(this.#call.deps, secret))) {
      this.findings.add("rotation_principal_missing", name);
    }
  }

  #copyOf(secret: SecretRecord): RegionCopy | undefined {
    return copyRegions(secret).find(({ region }) => region === this.regions.to);
  }
}

function stateOf({ placement }: SecretRecord, copy: RegionCopy | undefined): ReplicaState {
  if (placement === undefined || copy === undefined) return "pending";
  if (copy.failure !== undefined) return "failed";
  return isOwed(copy, placement) ? "pending" : "in_sync";
}

/** A replica that has never arrived lacks the whole secret, however recently it was requested. */
function pendingSince({ createdAt }: SecretRecord, { answered, behindSince }: RegionCopy): number {
  return answered === undefined ? createdAt : (behindSince ?? createdAt);
}

/** Whether other regions know the principal. The configuration's administrator is local. */
function isSharedPrincipal(encoded: Uint8Array | undefined): boolean {
  const kind = encoded && principalIn(encoded)?.kind;
  return kind === "user" || kind === "session";
}
