// Issues and renews this node's certificates from the region's own CA. A node signs for itself from
// its local state and needs neither a leader nor a peer, so it recovers even if its certificates
// expired while it was down.
import { isIP } from "node:net";
import { ConfigurationError } from "../../base/configuration-error.ts";
import { writeDurableFile } from "../../base/whole-file.ts";
import { nodeUri } from "../../core/consensus/peers/peer-identity.ts";
import type { CertificateProfile, PemPair } from "../../core/crypto/certificate-authority.ts";
import { certificatesIn, hasIssued, isFromBundle } from "../../core/crypto/certificate-text.ts";
import type { RegionAuthority } from "../../generated/record-types.ts";
import { members } from "../../core/raft/configuration.ts";
import type { ServiceDeps } from "../../core/services/deps.ts";
import {
  authorityPlace,
  bundleOf,
  createRegionAuthority,
  generationOf,
  openRegionAuthority,
  readAuthority,
} from "../../core/services/cluster/region-authority.ts";
import { nodeCaller } from "../../core/services/node-caller.ts";
import type { NodeIdentity } from "../../core/storage/recovery.ts";
import type { Configuration } from "../config/config.ts";
import { installBundle, installedGeneration } from "./bundle-file.ts";
import { ownCertificate, validityOf } from "./certificate-check.ts";
import {
  readUsableTexts,
  type CertificateUse,
  type NodeCertificates,
} from "./live-certificates.ts";
import type { Clock } from "../../base/clock.ts";
import { BackgroundJob, maxIntervalMs, type JobDeps } from "../../core/services/background-job.ts";
import { dayMs } from "../../core/secrets/limits.ts";

const defaultLifetimeSeconds = 90 * 86_400;
/** While the region has no CA yet. */
const waitingMs = 50;
const proposalMs = 10_000;

export type CertificateProfiles = Readonly<Record<CertificateUse, CertificateProfile>>;

/** The certificates of the node `identity`, which clients reach at `hostNames`. */
export function certificateProfiles(
  identity: NodeIdentity & Pick<Configuration, "hostNames">,
  { managedLifetimeSeconds = defaultLifetimeSeconds }: Partial<Configuration["tls"]>,
): CertificateProfiles {
  const common = { commonName: identity.nodeId, lifetimeMs: managedLifetimeSeconds * 1_000 };
  const hostNames = identity.hostNames.map((name) => name.replace(/^\[(.*)\]$/, "$1"));
  return {
    peer: { ...common, use: "peer", uri: nodeUri(identity, identity.nodeId) },
    server: { ...common, use: "server", hostNames },
  };
}

/** One file holds both, so that a crash cannot leave a certificate with another one's key. */
export function writeCertificate(path: string, { cert, key }: PemPair): void {
  writeDurableFile(path, `${cert}${key}`, "owner");
}

interface Deps {
  readonly configuration: Configuration;
  readonly certificates: NodeCertificates;
  readonly clock: Clock;
  readonly services: ServiceDeps;
}

export class ManagedCertificates {
  readonly #deps: Deps;
  readonly #profiles: readonly CertificateProfile[];
  readonly #job: BackgroundJob | undefined;
  #isCurrent = false;

  constructor(deps: Deps & JobDeps) {
    const { configuration } = deps;
    this.#deps = deps;
    this.#profiles = Object.values(certificateProfiles(configuration, configuration.tls)).filter(
      ({ use }) => configuration.tls[use].managed === true,
    );
    if (this.#profiles.length === 0) return;
    const intervalMs = Math.min(maxIntervalMs, ...this.#profiles.map((p) => p.lifetimeMs / 10));
    const { group, keys } = deps.services;
    this.#job = new BackgroundJob(deps, {
      name: "certificates",
      conditions: { services: deps.services, runsOn: "every node" },
      // The date is watched for a machine that was suspended, or whose clock was corrected.
      watches: () => {
        const day = Math.floor(deps.clock.now() / dayMs);
        return `${group.view.record(authorityPlace)?.revision ?? 0} ${keys.status().kind} ${day}`;
      },
      round: async () => {
        if (keys.keyring() === undefined) {
          this.#followWhileSealed();
          return intervalMs;
        }
        const authority = await this.#authority();
        if (authority === undefined) return waitingMs;
        await this.#renew(authority);
        return intervalMs;
      },
      firstMs: 0,
      retryMs: waitingMs,
      maxRetryMs: intervalMs,
    });
  }

  /** Whether the certificates in use have been found to be, or replaced by, the region's own. */
  get isCurrent(): boolean {
    return this.#isCurrent;
  }

  async close(): Promise<void> {
    await this.#job?.close();
  }

  async #authority(): Promise<RegionAuthority | undefined> {
    const { services, configuration, clock } = this.#deps;
    const { group } = services;
    if (readAuthority(group.view) === undefined && group.leadership().kind === "leader") {
      // The others would reject a node that changed its CA.
      if (members(group.view.configuration()).size > 1) {
        throw new ConfigurationError(
          "The region has several nodes and no CA of its own: remove tls.*.managed",
        );
      }
      const deadlineMs = clock.monotonicMs() + proposalMs;
      const caller = nodeCaller(services, configuration.nodeId, { deadlineMs });
      await createRegionAuthority({ deps: services, caller });
    }
    return readAuthority(group.view);
  }

  /** A sealed node cannot sign, but follows the bundle as long as that covers its certificate. */
  #followWhileSealed(): void {
    const { services, certificates } = this.#deps;
    const record = readAuthority(services.group.view);
    this.#job?.setOutcome("idle");
    if (
      record === undefined ||
      !isFromBundle(bundleOf(record), ownCertificate(certificates.peer))
    ) {
      return;
    }
    this.#install(record, []);
  }

  async #renew(record: RegionAuthority): Promise<void> {
    const issuing = this.#profiles
      .filter((profile) => this.#isDue(profile, record))
      .map(async (profile) => {
        const { issueCertificate } = await import("../../core/crypto/certificate-authority.ts");
        const authority = await openRegionAuthority(this.#deps.services.keys, record);
        return [profile.use, await issueCertificate(authority, profile)] as const;
      });
    this.#install(record, await Promise.all(issuing));
    this.#isCurrent = true;
  }

  /** Synchronous: the periodic reload must not see a new CA with an old certificate. */
  #install(record: RegionAuthority, issued: readonly (readonly [CertificateUse, PemPair])[]): void {
    const { configuration, certificates } = this.#deps;
    const { tls, clusterId } = configuration;
    const [bundle, generation] = [bundleOf(record), generationOf(record)];
    if (tls.peer.managed === true) {
      if (generation < installedGeneration(tls.peer.ca, clusterId)) return;
      const { ca } = certificates.peer;
      // CAs that the operator added to the file stay until the first rotation.
      const isInstalled = generation === 0 ? ca.includes(bundle) : ca === bundle;
      if (!isInstalled) installBundle(tls.peer.ca, bundle, { clusterId, generation });
    }
    for (const [use, pair] of issued) writeCertificate(tls[use].cert, pair);
    certificates.look();
  }

  #isDue(profile: CertificateProfile, { certificate }: RegionAuthority): boolean {
    const { configuration, clock } = this.#deps;
    const { cert, key } = configuration.tls[profile.use];
    // The files are judged, and not the certificate in use, because the next start reads them.
    const texts = readUsableTexts({ cert, key });
    if (typeof texts === "string") return true;
    const own = ownCertificate(texts);
    const [issuer] = certificatesIn(certificate);
    if (issuer === undefined || !hasIssued(issuer, own)) return true;
    const { from, until } = validityOf(own);
    const now = clock.now();
    if (now < from || until - now < profile.lifetimeMs / 2) return true;
    if (profile.use === "peer") return own.subjectAltName !== `URI:${profile.uri}`;
    return profile.hostNames.some(
      (name) => (isIP(name) === 0 ? own.checkHost(name) : own.checkIP(name)) === undefined,
    );
  }
}
