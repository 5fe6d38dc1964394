// The configuration keys that outlive a node: what a joining node inherits, and what a backup
// records so that a restore can apply it or name it.
import { isDeepStrictEqual } from "node:util";
import * as z from "zod";
import { oneLine } from "../../base/terminal.ts";
import { configurationSchema, type ConfigurationFile } from "./config.ts";
import { parseAddress } from "../../base/host-and-port.ts";

/**
 * `copied`: valid on any machine. `named`: a backup records only that it was set, because it refers
 * to files or to destinations that a drill must not write to. `node`: describes one node.
 */
const scopes = {
  hostNames: "copied",
  trustedProxies: "copied",
  limits: "copied",
  rotation: "copied",
  outbound: "copied",
  watch: "copied",
  compactAudit: "copied",
  raft: "named",
  maxFeatureLevel: "named",
  tls: "named",
  console: "named",
  installer: "named",
  audit: "named",
  backup: "named",
  noBackups: "node",
  clusterId: "node",
  region: "node",
  account: "node",
  nodeId: "node",
  site: "node",
  preferLeader: "node",
  dataDir: "node",
  listen: "node",
  advertise: "node",
  start: "node",
  lastSeen: "node",
  members: "node",
  unseal: "node",
  rootKeyFile: "node",
  operatorSocket: "node",
  administratorFile: "node",
  firstStartFile: "node",
  promotion: "node",
  disk: "node",
  logLevel: "node",
  grpcServer: "node",
  memoryMiB: "node",
  reflection: "node",
} as const satisfies Record<keyof Settings, "copied" | "named" | "node">;

type Key = keyof typeof scopes;
type Settings = z.output<typeof configurationSchema>;

/** By key; `null` for a key that is only named. */
export type RecordedSettings = Readonly<Record<string, unknown>>;

/** Half of a backup's header. Beyond it, the keys are recorded without their values. */
const maxRecordedBytes = 32 * 1024;

function keysOf(scope: (typeof scopes)[Key]): readonly Key[] {
  return (Object.keys(scopes) as Key[]).filter((key) => scopes[key] === scope);
}

/** The names that are not this machine's own, such as a load balancer's. */
export function sharedHostNames({ hostNames, advertise, listen }: Settings): readonly string[] {
  const own = parseAddress((advertise ?? listen).grpc)?.host;
  return hostNames.filter((name) => name !== own && name !== `[${own ?? ""}]`);
}

function isSet(settings: Settings, key: Key): boolean {
  const { tls, audit } = settings;
  if (key === "hostNames") return sharedHostNames(settings).length > 0;
  if (key === "tls") return tls.server.managed !== true || tls.extraAuthorities === "trusted";
  const value = key === "audit" ? { ...audit, directory: undefined } : settings[key];
  const usual = configurationSchema.shape[key as "audit"].parse(undefined);
  return JSON.stringify(value) !== JSON.stringify(usual);
}

/** Without sections that are at their defaults, which a later release may then change. */
export function copiedSettings(settings: Settings): Partial<ConfigurationFile> {
  const values: Partial<Record<Key, unknown>> = {
    ...settings,
    hostNames: sharedHostNames(settings),
  };
  const keys = keysOf("copied").filter((key) => isSet(settings, key));
  return Object.fromEntries(keys.map((key) => [key, values[key]]));
}

/** JSON, for a backup's header. */
export function encodeSettings(settings: Settings): string {
  const keys = [...keysOf("copied"), ...keysOf("named")].filter((key) => isSet(settings, key));
  const names = Object.fromEntries(keys.map((key) => [key, null]));
  const whole = JSON.stringify({ ...names, ...copiedSettings(settings) });
  return Buffer.byteLength(whole) <= maxRecordedBytes ? whole : JSON.stringify(names);
}

/** Undefined for a backup that does not record its settings. */
export function decodeSettings(text = ""): RecordedSettings | undefined {
  try {
    return z.record(z.string(), z.unknown()).parse(JSON.parse(text));
  } catch {
    return undefined;
  }
}

/** Omits a section that this release rejects, as for a newer key; `missingSettings` reports it. */
export function applicableSettings(recorded: RecordedSettings = {}): Partial<ConfigurationFile> {
  const keys = keysOf("copied").filter(
    (key) => key in recorded && configurationSchema.shape[key].safeParse(recorded[key]).success,
  );
  return Object.fromEntries(keys.map((key) => [key, recorded[key]]));
}

/** A message about what the backup's region had and `restored` lacks, if there is anything. */
export function missingSettings(
  recorded: RecordedSettings | undefined,
  restored: Settings | undefined,
): string | undefined {
  if (recorded === undefined) {
    return (
      "This backup does not record its region's settings. Set those that the old nodes had: " +
      `${[...keysOf("copied"), ...keysOf("named")].join(", ")}. Applications are rejected under ` +
      "a name that is not in hostNames, and without rotation.functionHosts any host may be called."
    );
  }
  const missing = Object.entries(recorded)
    .filter(([key, value]) => restored === undefined || !hasSetting(restored, key, value))
    .map(([key, value]) => (value === null ? key : `${key} (was ${JSON.stringify(value)})`));
  if (missing.length === 0) return undefined;
  return oneLine(
    `These settings of the backup's region are not applied: ${missing.join(", ")}. Add those that you need to the node's flags or configuration.`,
  );
}

function hasSetting(settings: Settings, name: string, value: unknown): boolean {
  if (!Object.hasOwn(scopes, name) || scopes[name as Key] === "node") return false;
  const key = name as Key;
  if (value === null) return isSet(settings, key);
  const former = configurationSchema.shape[key].safeParse(value).data;
  if (key !== "hostNames") return isDeepStrictEqual(former, settings[key]);
  return (
    Array.isArray(former) && former.every((host) => settings.hostNames.includes(host as string))
  );
}
