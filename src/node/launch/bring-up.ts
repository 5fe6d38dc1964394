// What `holdfast server` does once its node runs: waits until it serves, finishes a bootstrap, and
// reports each stage to the command line.
import { existsSync, readFileSync, rmSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { RefusedError } from "../../contract/errors/errors.ts";
import type { LaunchEvent, ManagedOrder, ReadyEvent } from "../../contract/local/launch-order.ts";
import { writeDurableFile } from "../../base/whole-file.ts";
import { members } from "../../core/raft/configuration.ts";
import { ownAddresses } from "../../features/replication/api.ts";
import { invite } from "../../core/services/cluster/change-members.ts";
import { changeRecords } from "../../core/services/change-records.ts";
import { putFollowUp } from "../../core/services/follow-ups.ts";
import type { ProposingCall } from "../../core/services/operation-call.ts";
import type { ServiceDeps } from "../../core/services/deps.ts";
import { nodeCaller } from "../../core/services/node-caller.ts";
import type { RunningNode } from "../assembly.ts";
import type { Configuration } from "../config/config.ts";
import { createFirstUser, finishBootstrap, updateAdminEnv } from "./first-user.ts";
import {
  adminFiles,
  storeConfiguration,
  storedConfiguration,
  type NodeDirectory,
} from "../config/node-directory.ts";
import { listKeyFiles } from "../config/named-files.ts";
import { certificateAuthority } from "../certificates/feature.ts";

export interface Launch {
  readonly order: ManagedOrder;
  readonly directory: NodeDirectory;
  readonly configuration: Configuration;
  readonly node: RunningNode;
  readonly report: (event: LaunchEvent) => void;
}

const pollMs = 20;
const proposalMs = 10_000;
const leaderNoticeMs = 15_000;
/** Long enough to set up two more machines. */
const joinTokenSeconds = 86_400;

export async function bringUp(launch: Launch): Promise<void> {
  const { order, directory, configuration, node, report } = launch;
  const { nodeId, region, listen, advertise = listen, unseal } = configuration;
  // From here on, an empty data directory means lost data, never a new node.
  const stored = storedConfiguration(directory);
  if (stored?.start !== undefined) storeConfiguration(directory, { ...stored, start: undefined });

  const notice = setTimeout(() => {
    if (hasLeader(node.services)) return;
    const message =
      `${nodeId} has no leader yet: a majority of the region's voters must be running, and must ` +
      `be able to reach ${advertise.peer}. If that address is wrong, restart with another --advertise.`;
    report({ kind: "notice", message });
  }, leaderNoticeMs);
  if (unseal.every(({ kind }) => kind === "by_hand")) await requestUnsealing(launch);
  await until(() => node.providedBy(certificateAuthority).isCurrent && hasLeader(node.services));
  clearTimeout(notice);

  const bootstrap = existsSync(directory.bootstrapping) ? await bootstrapRegion(launch) : undefined;
  if (bootstrap === undefined) updateAdminEnv(order, configuration);
  else finishBootstrap(directory, order, configuration);
  const [keyFile] = listKeyFiles(configuration);
  const { grpc, https } = advertise;
  report({ kind: "ready", nodeId, region, grpc, https, bootstrap, keyFile });
}

async function requestUnsealing({ node, directory, report }: Launch): Promise<void> {
  const { view } = node.services.group;
  const canCreateKeys = (): boolean =>
    existsSync(directory.bootstrapping) && hasLeader(node.services);
  await until(() => view.keyring() !== undefined || canCreateKeys());
  report({ kind: view.keyring() === undefined ? "needs_seal" : "sealed" });
}

async function bootstrapRegion(launch: Launch): Promise<ReadyEvent["bootstrap"]> {
  const { order, directory, configuration } = launch;
  const { services } = launch.node;
  const call = () => {
    const deadlineMs = services.clock.monotonicMs() + proposalMs;
    return { deps: services, caller: nodeCaller(services, configuration.nodeId, { deadlineMs }) };
  };
  const user = await retried(() => createFirstUser(call(), order, configuration));
  await retried(() => keepMissingSettings(call(), directory));
  // A join token names the region port, which the node announces once it leads.
  const { region: address = "" } = configuration.advertise ?? configuration.listen;
  await until(async () => (await ownAddresses(services.group.view)).includes(address));
  const joinTokens: string[] = [];
  if (order.kind === "dev" || order.kind === "auto") return { user, joinTokens };
  while (joinTokens.length < 2) {
    const { token } = await retried(() => invite(call(), { lifetimeSeconds: joinTokenSeconds }));
    joinTokens.push(token);
  }
  writeDurableFile(adminFiles(order).joinTokens, `${joinTokens.join("\n")}\n`, "owner");
  return { user, joinTokens };
}

async function keepMissingSettings(
  call: ProposingCall,
  { missingSettings: file }: NodeDirectory,
): Promise<void> {
  if (!existsSync(file)) return;
  const followUp = { message: readFileSync(file, "utf8"), remedy: "Restart each node with them." };
  await changeRecords(call, (records) => {
    putFollowUp(records, "settings", followUp);
  });
  rmSync(file);
}

function hasLeader({ group }: ServiceDeps): boolean {
  const leadership = group.leadership();
  const isKnown = leadership.kind === "leader" || leadership.leader !== undefined;
  return isKnown && members(group.view.configuration()).size > 0;
}

async function until(condition: () => boolean | Promise<boolean>): Promise<void> {
  while (!(await condition())) await pause(pollMs);
}

/** A node that has only just been elected may still reject a change. */
async function retried<Result>(attempt: () => Promise<Result>): Promise<Result> {
  const end = performance.now() + 6 * proposalMs;
  for (;;) {
    try {
      return await attempt();
    } catch (error) {
      if (!(error instanceof RefusedError) || performance.now() > end) throw error;
      await pause(pollMs);
    }
  }
}
