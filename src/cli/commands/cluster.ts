// `holdfast cluster`: membership, leadership, and recovery after the loss of a quorum.
import { resolve } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import type { Command } from "commander";
import { parseJoinToken } from "../../contract/join-token.ts";
import {
  usualKeyFile,
  usualKeyFolder,
  type HostAndBasePort,
} from "../../contract/local/launch-order.ts";
import { oneLine, printErr } from "../../base/terminal.ts";
import type { ClientOptions, HoldfastClient } from "../../client/client.ts";
import type {
  BackupStatus,
  ClusterHold,
  HeldSecrets,
  InviteMemberResponse,
  ResumeClusterResponse,
} from "../../generated/public-contract.ts";
import { collect, command, lifetimeOption } from "../core/command.ts";
import { clientOptionsOf } from "../core/connection.ts";
import { isCallError } from "../core/errors.ts";
import { sendPastHazards } from "../core/hazards.ts";
import {
  confirm,
  forceOption,
  confirmPlan,
  planOptions,
  yesOption,
  type PlanOptions,
} from "../core/input.ts";
import { isoDate, reply, type Output } from "../core/output.ts";
import { seconds } from "../core/time.ts";
import { runOffline } from "../local/subprocess.ts";
import type { MemberSurvey, RegionSurvey } from "../../contract/health/status-checks.ts";
import { makeAdministratorCommand } from "./cluster-administrator.ts";
import { rotateCaCommand } from "./cluster-rotate-ca.ts";
import { surveyRegion } from "./doctor-region.ts";
import { exposedCommand } from "./cluster-exposed.ts";
import { initCommand } from "./seal.ts";
import { hostAndBasePort, joinCommand } from "./server-flags.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { arrangeBySituation } from "./situations.ts";
import { oldNodesWarning } from "../../contract/old-nodes-warning.ts";

interface ForceOptions {
  readonly dataDir: string;
  readonly peerDataDir?: readonly string[];
  readonly clusterId?: string;
  readonly yesITyped?: string;
}

/** A membership change ends when the cluster has left its joint configuration. */
const changeTimeout = { deadlineMs: 30_000 };

const declared = [
  initCommand,

  command("cluster members", "list the members and their replication progress", "").call(
    async (client) => {
      const response = await client.listMembers();
      const sites = response.members.some(({ site }) => site) ? ["Site", "RoundTripMs"] : [];
      const hasPreferred = response.members.some(({ preferredLeader }) => preferredLeader);
      return reply("ListMembersResponse", response, {
        columns: [
          "Members",
          "NodeId",
          "Standing",
          "MatchIndex",
          "Active",
          "Mode",
          "GrpcAddress",
          ...sites,
          ...(hasPreferred ? ["PreferredLeader"] : []),
        ],
      });
    },
  ),

  command("cluster wait", "wait until every member is up, unsealed and caught up", "--timeout 5m")
    .option("--timeout <duration>", "exit with 1 after this long", seconds, 120)
    .run(async ({ timeout }: { timeout: number }, self: Command) => {
      const waiting = await waitUntilReady(clientOptionsOf(self), timeout * 1_000);
      const isFailure = waiting.length > 0;
      if (isFailure) printErr(`Not ready after ${timeout} s. Do not restart another member.\n`);
      const text = isFailure ? "" : "Every member is ready.";
      return { json: { Ready: !isFailure, Waiting: waiting }, text, isFailure };
    }),

  command("cluster add", "create a join token and print the command for the new node", "")
    .argument("[name]", "an ID that was never used; the next free one by default")
    .option("--learner", "keep it a learner until it is promoted or replaces a member")
    .addOption(lifetimeOption("how long the join token is valid; 15m by default"))
    .call(async (client, nodeId: string | undefined, options: { learner?: true; for?: number }) => {
      const { learner, for: lifetimeSeconds } = options;
      const message = await client.inviteMember({ nodeId, learner, lifetimeSeconds });
      return reply("InviteMemberResponse", message, joinText(message));
    }),

  command("cluster promote", "promote a learner that has caught up to voter", "eu-west-1-n4")
    .argument("<node>", "the learner")
    .call(async (client, nodeId: string) => {
      const message = await client.promoteMember({ nodeId });
      return reply("PromoteMemberResponse", message, `${nodeId} is a voter.`);
    }, changeTimeout),

  command(
    "cluster replace",
    "replace a member with a new node atomically",
    "eu-west-1-n2 eu-west-1-n4",
  )
    .argument("<node>", "the member to remove; its ID cannot be reused")
    .argument("<new-node>", "the new node, which has already joined")
    .option("--wait <duration>", "how long to wait for it to catch up", seconds, 120)
    .call(async (client, nodeId: string, replacementId: string, { wait }: { wait: number }) => {
      const request = { nodeId, replacementId };
      const message = await onceCaughtUp(() => client.replaceMember(request), wait * 1_000);
      const text = `${replacementId} is a voter, and ${nodeId} is permanently removed.`;
      return reply("ReplaceMemberResponse", message, text);
    }, changeTimeout),

  command("cluster tokens", "list unused join and peering tokens", "").call(async (client) =>
    reply("ListJoinTokensResponse", await client.listJoinTokens({}), {
      columns: ["Tokens", "TokenId", "Kind", "NodeId", "CreatedBy", "ExpiresAt", "Usable"],
    }),
  ),

  command("cluster revoke-token", "revoke an unused join or peering token", "9f2c41d07be3a685")
    .argument("<id>", 'its ID, from "cluster tokens"')
    .call(async (client, tokenId: string) =>
      reply(
        "RevokeJoinTokenResponse",
        await client.revokeJoinToken({ tokenId }),
        `Revoked ${tokenId}.`,
      ),
    ),

  command("cluster remove", "remove a member permanently; its ID cannot be reused", "eu-west-1-n2")
    .argument("<node>", "the member")
    .addOptions([forceOption, yesOption])
    .call(async (client, nodeId: string, options: PlanOptions, self: Command) => {
      await confirm(options, nodeId, `${nodeId} will be removed permanently.`);
      const message = await sendPastHazards(
        ({ force }) => client.removeMember({ nodeId, force: force || undefined }),
        self,
      );
      return reply(
        "RemoveMemberResponse",
        message,
        `${nodeId} is removed. Its ID cannot be reused.`,
      );
    }, changeTimeout),

  command("cluster transfer", "transfer leadership to a voter", "eu-west-1-n2")
    .argument("<node>", "the new leader; overrides --prefer-leader until it loses the lead")
    .call(async (client, nodeId: string) => {
      const message = await client.transferLeadership({ nodeId });
      return reply("TransferLeadershipResponse", message, `${nodeId} is the leader.`);
    }, changeTimeout),

  rotateCaCommand,

  command(
    "cluster inspect",
    "compare the data of stopped nodes to find the most recent",
    "--data-dir n1/data --data-dir n2/data",
  )
    .requiredOption("--data-dir <dir>", "a node's data directory; repeatable", collect)
    .run(({ dataDir }: { dataDir: string[] }, self: Command) =>
      runOffline(self, { kind: "inspect_data", dataDirs: dataDir }),
    ),

  command(
    "cluster force-new-cluster",
    "after quorum loss, start a new cluster from one survivor",
    "--data-dir n1/data --peer-data-dir n2/data",
  )
    .requiredOption("--data-dir <dir>", "the data directory of the most up-to-date survivor")
    .option("--peer-data-dir <dir>", "another survivor's, for comparison; repeatable", collect)
    .option("--cluster-id <id>", "the new cluster's ID; generated by default")
    .option("--yes-i-typed <cluster-id>", "confirm with the old cluster's ID instead of a prompt")
    .run(({ dataDir, peerDataDir = [], clusterId, yesITyped }: ForceOptions, self: Command) => {
      const order = { dataDir, peerDataDirs: peerDataDir, clusterId, typedClusterId: yesITyped };
      return runOffline(self, { kind: "force_new_cluster", ...order });
    }),

  command(
    "cluster resume",
    "show what a restored or forced cluster would do, then lift its hold",
    "--dry-run",
  )
    .addOptions(planOptions)
    .call(resume, { deadlineMs: 60_000 }),

  command(
    "cluster reinstate",
    "let a node start again that stopped because its cluster was abandoned",
    "--data-dir /var/lib/holdfast",
  )
    .requiredOption("--data-dir <dir>", "the stopped node's data directory")
    .run(({ dataDir }: { dataDir: string }, self: Command) =>
      runOffline(self, { kind: "reinstate", dataDir }),
    ),

  command(
    "cluster move-keys",
    "move a node's unseal key and admin.env out of its data directory, while it runs",
    `--data-dir /var/lib/holdfast --to ${usualKeyFolder}`,
  )
    .requiredOption("--data-dir <dir>", "the node's data directory")
    .requiredOption("--to <dir>", "the new folder, on another volume")
    .run(({ dataDir, to }: Record<"dataDir" | "to", string>, self: Command) =>
      runOffline(self, { kind: "move_keys", dataDir: resolve(dataDir), to: resolve(to) }),
    ),

  exposedCommand,

  command(
    "cluster credentials",
    "write the first user's admin.env and the CA of a region that server auto formed",
    "localhost --cluster-secret-file cluster-secret --to holdfast-admin",
  )
    .argument("<host[:port]>", "any member, or a tunnel to its ports", hostAndBasePort)
    .requiredOption("--cluster-secret-file <file>", "the members' secret; - is standard input")
    .requiredOption("--to <dir>", "where to write admin.env and ca.pem")
    .run(
      (
        member: HostAndBasePort,
        { clusterSecretFile, to }: Record<"clusterSecretFile" | "to", string>,
        self: Command,
      ) =>
        runOffline(self, {
          kind: "fetch_credentials",
          member,
          clusterSecretFile,
          directory: resolve(to),
        }),
    ),

  makeAdministratorCommand,
];

export const commands = arrangeBySituation("cluster", declared);

const retryMs = 500;

/** Retries while the new node is behind or is being promoted. */
async function onceCaughtUp<Reply>(send: () => Promise<Reply>, withinMs: number): Promise<Reply> {
  const end = performance.now() + withinMs;
  for (;;) {
    try {
      return await send();
    } catch (error) {
      const isEarly =
        isCallError(error) &&
        (error.code === "learner_behind" || error.code === "membership_changing");
      if (!isEarly || performance.now() + retryMs > end) throw error;
      await pause(retryMs);
    }
  }
}

function joinText(invitation: InviteMemberResponse): string {
  const { clusterId = "", region = "", nodeId = "", token = "", expiresAt, through } = invitation;
  const start = { kind: "join", token, through };
  const lines = JSON.stringify({ clusterId, region, nodeId, start }, undefined, 2)
    .split("\n")
    .slice(1, -1);
  const end = expiresAt === undefined ? "" : ` until ${new Date(expiresAt).toISOString()}`;
  if (parseJoinToken(token) !== undefined) {
    return (
      `${nodeId} may join${end}, once. Run this on its machine, with --advertise set to the ` +
      `address at which the others reach it:\n\n  ${joinCommand(token, { dataDir: "/var/lib/holdfast", keyFile: usualKeyFile })}\n\n` +
      "The token gives access to the region's keys. Handle it like a password. It replaces any " +
      `earlier token for ${nodeId}.\n`
    );
  }
  return [
    `${nodeId} may join${end}, once. Its join token is shown only here:`,
    "",
    `  ${token}`,
    "",
    `Add this to the configuration of ${nodeId}:`,
    "",
    ...lines,
    "",
    "Its peer certificate must have this subject alternative name and no other:",
    "",
    `  URI:spiffe://holdfast/cluster/${clusterId}/region/${region}/node/${nodeId}`,
    "",
    `Start it with an empty data directory; ${quotedCommand("cluster members")} shows its progress.`,
    "",
  ].join("\n");
}

/** What was still missing at the end. Each reason goes to standard error when it first appears. */
async function waitUntilReady(options: ClientOptions, timeoutMs: number): Promise<string[]> {
  const { isOutage } = await import("../../client/call-errors.ts");
  const deadline = performance.now() + timeoutMs;
  let earlier: string[] = [];
  for (;;) {
    const waiting = await surveyRegion(options).then(reasonsToWait, (error: unknown) => {
      // The endpoint may be the member that is restarting. Retrying cannot fix a bad token.
      if (!isCallError(error) || !isOutage(error.code)) throw error;
      return [`${options.endpoints.join(", ")} does not respond`];
    });
    for (const reason of waiting.filter((each) => !earlier.includes(each))) {
      printErr(`Waiting: ${oneLine(reason)}.\n`);
    }
    if (waiting.length === 0 || performance.now() >= deadline) return waiting;
    earlier = waiting;
    await pause(250);
  }
}

function reasonsToWait({ members }: RegionSurvey): string[] {
  if (members.length === 0) return ["the node has not joined a region yet"];
  const indexes = members.map(({ status }) => status?.appliedIndex ?? 0);
  return members.flatMap((each) => reasonToWait(each, Math.max(...indexes)) ?? []);
}

/** In log entries. The members are queried at slightly different times, while writes continue. */
const toleratedLag = 1_000;

function reasonToWait({ member, status }: MemberSurvey, furthest: number): string | undefined {
  const { nodeId = "", grpcAddress = "an unknown address" } = member;
  if (status === undefined) return `${nodeId} does not respond at ${grpcAddress}`;
  if (status.locked === true) return `${nodeId} is sealed`;
  if (status.leader === undefined) return `${nodeId} knows no leader`;
  return furthest - (status.appliedIndex ?? 0) > toleratedLag
    ? `${nodeId} is catching up`
    : undefined;
}

async function resume(client: HoldfastClient, options: PlanOptions): Promise<Output> {
  const output = (message: object, text: string): Output =>
    reply("ResumeClusterResponse", message, text);
  const plan = await onceIndexed(client, { dryRun: true });
  if (plan.hold === undefined) return output(plan, "The cluster is not on hold.\n");
  const text = planText(plan.hold, plan, (await client.clusterStatus()).backup);
  if (options.dryRun === true) return output(plan, text);
  await confirmPlan(text, options);
  const resumed = await onceIndexed(client, {});
  const left = await followUpsText(client);
  return output(resumed, `The cluster is no longer on hold.\n\n${oldNodesWarning}\n${left}`);
}

async function followUpsText(client: HoldfastClient): Promise<string> {
  const { findings = [] } = (await client.checkHealth({}).catch(() => undefined)) ?? {};
  const lines = findings
    .filter(({ check, remedy }) => check === "follow-ups" && remedy !== undefined)
    .map(({ message = "", remedy = "" }) => `${oneLine(`- ${message} ${remedy}`)}\n`);
  return lines.length === 0
    ? ""
    : `\n${quotedCommand("doctor")} lists these until they are done:\n${lines.join("")}`;
}

async function onceIndexed(
  client: HoldfastClient,
  request: { readonly dryRun?: true },
): Promise<ResumeClusterResponse> {
  let response = await client.resumeCluster(request);
  if (response.indexing === true) printErr("Waiting for the leader's index...\n");
  while (response.indexing === true) {
    await pause(500);
    response = await client.resumeCluster(request);
  }
  return response;
}

function planText(
  { formerClusterId = "", backupCreatedAt }: ClusterHold,
  {
    rotations,
    purges,
    keyDeletionCount = 0,
    keyDeletions,
    keyDeletionNames,
    regions,
    webhooks,
  }: ResumeClusterResponse,
  backup: BackupStatus | undefined,
): string {
  const origin =
    backupCreatedAt === undefined
      ? `forced from a survivor of cluster ${formerClusterId}`
      : `restored from a backup of cluster ${formerClusterId}, taken at ${isoDate(backupCreatedAt)}`;
  const lines = [
    `This cluster is on hold: it was ${origin}.`,
    "Resume it only if that cluster is permanently stopped. Resuming starts:",
    "",
    ...secretLines("Rotations", rotations),
    ...secretLines("Purges of deleted secrets", purges),
    `Key deletions: ${keyDeletionCount === 0 ? "none" : `${keyDeletionCount} pending`}`,
    ...keyDeletions.map((keyId, at) => `  ${keyDeletionNames[at] ?? keyId}`),
    `Replication with: ${regions.join(", ") || "no other region"}`,
    ...webhooks.map((name) => `Events to the webhook: ${name}`),
    `Scheduled backups to: ${backup?.destination ?? "not configured"}`,
    "Stopping the old cluster's nodes: each that reaches this one at a former member's address",
  ];
  return `${lines.map(oneLine).join("\n")}\n`;
}

function secretLines(title: string, held: HeldSecrets | undefined): readonly string[] {
  const { count = 0, dueCount = 0, secrets = [] } = held ?? {};
  if (count === 0) return [`${title}: none`];
  return [
    `${title}: ${dueCount} immediately, ${count - dueCount} later`,
    ...secrets.map(({ name = "", dueAt = 0 }) => `  ${isoDate(dueAt)}  ${name}`),
    ...(count > secrets.length ? [`  and ${count - secrets.length} more`] : []),
  ];
}
