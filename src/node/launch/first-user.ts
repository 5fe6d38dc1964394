// The first user of a region that `holdfast server` creates or restores, and its admin.env. It is
// an ordinary user: its credentials can be revoked and its policies detached.
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync } from "node:fs";
import { ConfigurationError } from "../../base/configuration-error.ts";
import { systemEntropy } from "../../base/entropy.ts";
import { renderEnvFile, variablesIn } from "../../base/env-file.ts";
import { writeDurableFile } from "../../base/whole-file.ts";
import type { ManagedOrder } from "../../contract/local/launch-order.ts";
import { mintAccessKey, mintToken } from "../../core/crypto/credential-text.ts";
import { applyBootstrap } from "../../core/services/access/bootstrap.ts";
import { decryptingActions, neverImplied, onlyDirectCalls } from "../../contract/action-sets.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { connectionVariables, credentialVariables, trustVariables } from "../config/admin-env.ts";
import type { Configuration } from "../config/config.ts";
import { adminFiles, nodeDirectory, type NodeDirectory } from "../config/node-directory.ts";
import { readClusterSecret } from "../discovery/protocol.ts";

/** The credentials are on disk before the region has them, so that a crash loses nothing. */
export function beginBootstrap({ bootstrapping }: NodeDirectory, order: ManagedOrder): void {
  writeDurableFile(bootstrapping, "", "owner");
  // The members of `server auto` derive the credentials from the cluster secret.
  if (order.kind === "auto") return;
  const { root, pendingAdminEnv } = adminFiles(order);
  const credentials = { token: mintToken(systemEntropy).token, ...mintAccessKey(systemEntropy) };
  mkdirSync(root, { recursive: true, mode: 0o700 });
  writeDurableFile(pendingAdminEnv, renderEnvFile(credentialVariables(credentials)), "owner");
}

function readFirstCredentials(order: ManagedOrder, clusterId: string): Record<string, string> {
  if (order.kind === "auto") {
    const secret = readClusterSecret(order.clusterSecretFile);
    return credentialVariables(secret.firstCredentials(clusterId));
  }
  const { pendingAdminEnv } = adminFiles(order);
  if (existsSync(pendingAdminEnv)) return variablesIn(readFileSync(pendingAdminEnv, "utf8"));
  throw new ConfigurationError(
    `The region's first start is unfinished, and ${pendingAdminEnv} is missing: repeat the flags of that start`,
  );
}

/** Creates the user with the pending credentials, once, and returns its name. Needs the leader. */
export async function createFirstUser(
  call: Pick<OperationCall, "deps" | "caller">,
  order: ManagedOrder,
  { clusterId }: Configuration,
): Promise<string> {
  const {
    HOLDFAST_TOKEN: token = "",
    AWS_ACCESS_KEY_ID: accessKeyId = "",
    AWS_SECRET_ACCESS_KEY: secretAccessKey = "",
  } = readFirstCredentials(order, clusterId);
  // A backup has users and policies of its own, which must stay as they are.
  const isRestored = existsSync(nodeDirectory(order.dataDir).restoredFrom);
  const suffix = isRestored ? `-${clusterId.slice(0, 8)}` : "";
  const reading = neverImplied.filter((action) => action !== "sts:AssumeRole");
  const policies = [
    policy(`administer${suffix}`, { NotAction: neverImplied }),
    policy(
      `read-values${suffix}`,
      { Action: reading },
      { Action: decryptingActions, Condition: onlyDirectCalls },
    ),
  ];
  const user = {
    name: `admin${suffix}`,
    policies: policies.map(({ name }) => name),
    groups: [],
    tags: [],
    token,
    accessKey: { accessKeyId, secretAccessKey },
  };
  const first = { policies, users: [user], groups: [], roles: [], keys: [], oneTime: false };
  await applyBootstrap(call, first, isRestored ? `restored${suffix}` : undefined);
  return user.name;
}

function policy(
  name: string,
  ...allowed: readonly object[]
): { readonly name: string; readonly document: string } {
  const Statement = allowed.map((each) => ({ Effect: "Allow", ...each, Resource: "*" }));
  return { name, document: JSON.stringify({ Version: "2012-10-17", Statement }) };
}

/**
 * Publishes the pending credentials as admin.env. After a restore, the earlier cluster's admin.env
 * is still valid, so it gets another name instead of being replaced.
 */
export function finishBootstrap(
  { bootstrapping }: NodeDirectory,
  order: ManagedOrder,
  configuration: Configuration,
): void {
  const { adminEnv, pendingAdminEnv } = adminFiles(order);
  if (order.kind !== "auto") {
    const earlier = `${adminEnv}.before-${configuration.clusterId.slice(0, 8)}`;
    if (existsSync(adminEnv) && !existsSync(earlier)) renameSync(adminEnv, earlier);
    const pending = variablesIn(readFileSync(pendingAdminEnv, "utf8"));
    writeDurableFile(adminEnv, renderAdminEnv(pending, order, configuration), "owner");
  }
  rmSync(bootstrapping);
  if (order.kind !== "auto") rmSync(pendingAdminEnv);
}

/** An admin.env in the data directory follows the node to a new address or a new directory. */
export function updateAdminEnv(order: ManagedOrder, configuration: Configuration): void {
  const { adminEnv } = nodeDirectory(order.dataDir);
  if (!existsSync(adminEnv)) return;
  const stored = variablesIn(readFileSync(adminEnv, "utf8"));
  const text = renderAdminEnv(stored, order, configuration);
  const isCurrent = ["AWS_ENDPOINT_URL_STS", "HOLDFAST_CA_FILE"].every(
    (name) => stored[name] === variablesIn(text)[name],
  );
  if (!isCurrent) writeDurableFile(adminEnv, text, "owner");
}

function renderAdminEnv(
  stored: Readonly<Record<string, string>>,
  { dataDir, tlsCa }: ManagedOrder,
  { region, listen, advertise = listen, tls }: Configuration,
): string {
  // With the operator's own certificate and no --tls-ca, clients use the system's trust store.
  const caFile = tls.server.managed === true ? nodeDirectory(dataDir).ca : tlsCa;
  const kept = Object.entries(stored).filter(([name]) => !trustVariables.includes(name));
  return renderEnvFile({
    HOLDFAST_OTHER_REGIONS: "",
    ...Object.fromEntries(kept),
    ...connectionVariables(region, advertise, caFile),
  });
}
