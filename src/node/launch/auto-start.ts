// The start of `holdfast server auto`: an empty member waits until it can safely bootstrap or join,
// and every start generates the configuration from the flags and the settings file.
import { setTimeout as pause } from "node:timers/promises";
import { ConfigurationError } from "../../base/configuration-error.ts";
import { systemEntropy } from "../../base/entropy.ts";
import { hostAndPort } from "../../base/host-and-port.ts";
import { parseJson } from "../../base/json-text.ts";
import { maxFileBytes, readFailure, readTextFile } from "../../base/text-file.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import { withAddresses } from "../../contract/join-token.ts";
import type { AutoOrder } from "../../contract/local/launch-order.ts";
import { listenForRegions } from "../../features/replication/api.ts";
import { checkConfiguration, type ConfigurationFile } from "../config/config.ts";
import {
  addressesAt,
  addressesOf,
  defaults,
  newConfiguration,
  withFlags,
} from "../config/node-directory.ts";
import { firstStep, unreadYet } from "../discovery/decisions.ts";
import {
  serveHello,
  memberState,
  readClusterSecret,
  regionPortOf,
  requestInvite,
  type EmptyState,
  type MemberState,
} from "../discovery/protocol.ts";
import { findEarlierBackups } from "./earlier-backups.ts";
import { isObject } from "../../base/json-object.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";

const roundMs = 500;
const rereadMs = 10_000;
const repeatNoticeMs = 60_000;

/** What identifies a node, or is set by a flag that every member needs. */
const reservedKeys = [
  ...["clusterId", "region", "account", "nodeId", "dataDir", "listen", "advertise", "start"],
  ...["rootKeyFile", "administratorFile", "firstStartFile"],
];

/**
 * The stored identity, seal and `compactAudit`, with the current settings. Throws
 * `ConfigurationError`.
 */
export function autoConfiguration(stored: ConfigurationFile, order: AutoOrder): ConfigurationFile {
  const { clusterId, region, account, nodeId, start, unseal, compactAudit } = stored;
  const kept = { clusterId, region, account, nodeId, start, unseal };
  const site = order.zone && convertZoneToSite(order.zone);
  const base = newConfiguration({
    ...kept,
    ...(compactAudit && { compactAudit }),
    ...(site && { site }),
  });
  if (order.settings === undefined) return withFlags(base, order);
  const settings = readSettings(order.settings);
  checkConfiguration(order.settings, merged(withFlags(base, order), settings));
  return withFlags(merged(base, settings) as ConfigurationFile, order);
}

/**
 * The operator does not choose the names of zones, so the node must start with any that Kubernetes
 * allows in a label. Those may have capitals, dots and underscores, which a site may not: the zone
 * "US-ASHBURN-AD-1" is the site "us-ashburn-ad-1".
 */
function convertZoneToSite(zone: string): string {
  return zone.toLowerCase().replaceAll(/[._]/g, "-");
}

function readSettings(path: string): unknown {
  let settings: unknown;
  try {
    settings = parseJson(readTextFile(path, maxFileBytes.settings));
  } catch (cause) {
    throw new ConfigurationError(`Cannot read --settings ${path}: ${readFailure(cause)}`, {
      cause,
    });
  }
  const reserved = isObject(settings) && reservedKeys.find((key) => key in settings);
  if (typeof reserved !== "string") return settings;
  throw new ConfigurationError(
    `${path}: ${quotedCommand("server auto")} sets ${reserved}; remove it`,
  );
}

function merged(base: unknown, changes: unknown): unknown {
  if (!isObject(base) || !isObject(changes)) return changes;
  const entries = Object.entries(changes).map(([key, value]) => [key, merged(base[key], value)]);
  return { ...base, ...(Object.fromEntries(entries) as object) };
}

/** Throws `ConfigurationError`. */
export function requireValidMembers(order: AutoOrder): void {
  readClusterSecret(order.clusterSecretFile);
  const { address, members } = addressList(order);
  if (![3, 5].includes(members.length) || new Set(members).size < members.length) {
    throw new ConfigurationError("--members must list three or five different members");
  }
  if (!members.includes(address)) {
    throw new ConfigurationError(
      `--advertise ${address} is not in --members (${members.join(", ")}): spell it as the list does`,
    );
  }
}

function addressList(order: AutoOrder): Pick<EmptyState, "address" | "members"> {
  const { listen, advertise = listen } = addressesOf(order);
  return { address: advertise.grpc, members: order.members.map((each) => addressesAt(each).grpc) };
}

/**
 * Returns a join token, or undefined if this member is to bootstrap the region. It has no deadline:
 * the others can only see that this member is empty while it listens.
 */
export async function awaitFirstStep(
  order: AutoOrder,
  file: ConfigurationFile,
  onNotice: (message: string) => void,
): Promise<string | undefined> {
  const { region, account = defaults.account, bootstrapUntil, restoreFrom, replaces } = order;
  const waitId = systemEntropy.uuid();
  const backups = file.backup ? { problem: unreadYet } : {};
  let self: EmptyState = { kind: "empty", ...addressList(order), region, account, waitId, backups };
  let readAt = -Infinity;
  const others = self.members.filter((address) => address !== self.address);
  const notify = throttled(onNotice);
  const listener = await listenAsEmpty(order, () => self, notify);
  try {
    for (let earlier: readonly MemberState[] = []; ;) {
      if (earlier.length > 0) await pause(roundMs);
      const secret = readClusterSecret(order.clusterSecretFile);
      const states = await Promise.all(others.map((address) => memberState(address, secret)));
      // A member that can join must not depend on the backup destination.
      const mustRead = self.backups?.problem && states.every(({ kind }) => kind !== "running");
      if (mustRead && performance.now() - readAt > rereadMs) {
        self = { ...self, ...(await surveyBackups(order, file)) };
        readAt = performance.now();
        // The members' states are old by now.
        earlier = [];
        continue;
      }
      const expiredAt = ifPast(bootstrapUntil);
      const step = firstStep({ self, states, earlier, expiredAt, restoreFrom, replaces });
      earlier = states;
      if (step.kind === "found") return undefined;
      if (step.kind === "wait") {
        notify(step.reason);
        continue;
      }
      try {
        const request = { address: self.address, position: self.members.indexOf(self.address) };
        const credential = await requestInvite(step, secret, request);
        return withAddresses(credential, [regionPortOf(step.address)]);
      } catch (error) {
        notify(`the leader ${step.address} issued no join token (${(error as Error).message})`);
      }
    }
  } finally {
    await listener.close();
  }
}

async function surveyBackups(
  order: AutoOrder,
  file: ConfigurationFile,
): Promise<Pick<EmptyState, "backups" | "canRestore">> {
  const { restoreFrom } = order;
  const backups = await findEarlierBackups(file, order);
  const sources = backups.newest ? [backups.newest.location, file.backup?.to] : [];
  return { backups, canRestore: restoreFrom !== undefined && sources.includes(restoreFrom) };
}

function ifPast(time: string | undefined): string | undefined {
  return time !== undefined && Date.now() > Date.parse(time) ? time : undefined;
}

function throttled(onNotice: (message: string) => void): (reason: string) => void {
  let last = { reason: "", at: 0 };
  return (reason) => {
    if (reason === last.reason && performance.now() - last.at < repeatNoticeMs) return;
    last = { reason, at: performance.now() };
    onNotice(`This member has no data and is waiting: ${reason}.`);
  };
}

/** With a throwaway certificate: the response is authenticated by its MAC. */
async function listenAsEmpty(
  order: AutoOrder,
  state: () => EmptyState,
  notify: (reason: string) => void,
): ReturnType<typeof listenForRegions> {
  const x509 = await import("../../core/crypto/certificate-authority.ts");
  const ca = await x509.createAuthority("Holdfast, until the node has data");
  const profile = { commonName: "empty", lifetimeMs: 0, hostNames: ["holdfast.invalid"] };
  const authority = await x509.openAuthority(ca);
  const pair = await x509.issueCertificate(authority, { ...profile, use: "server" });
  return listenForRegions({
    ...hostAndPort(regionPortOf(addressesOf(order).listen.grpc)),
    certificates: { ...pair, ca: ca.cert },
    answer: (received) =>
      received.call === "hello"
        ? serveHello(received, readClusterSecret(order.clusterSecretFile), state)
        : Promise.reject(refuseCall("no_leader", {})),
    onInternalError: (error) => {
      notify(`it failed to respond to another member (${String(error)})`);
    },
  });
}
