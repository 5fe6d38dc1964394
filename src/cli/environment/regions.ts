// Chooses the region in which a command sees an environment. Its listing, its reads and its batch
// all go to that one, because another region may have only some of the secrets.
import { setTimeout as pause } from "node:timers/promises";
import type { Command } from "commander";
import { isOutage } from "../../client/call-errors.ts";
import { definitionName } from "../../contract/environment-definition.ts";
import { hasVariables } from "../../features/environments/shared/variables.ts";
import { attempt } from "../core/attempt.ts";
import { clientOptionsOf, connect } from "../core/connection.ts";
import { CommandFailure, isCallError } from "../core/errors.ts";
import { noteNeededLevel, type NeededLevel } from "../core/needed-level.ts";
import { printWarning } from "../core/output.ts";
import type { Environment } from "../run/project.ts";
import { Session, type EnvironmentOptions } from "./session.ts";

/**
 * The nearest region that responds, or for a write the folder's primary region. A variable that is
 * written in another region would never reach the primary one. `level` is the grant level that the
 * whole command needs on the environment's own folder.
 */
export async function openEnvironment(
  environment: Environment,
  purpose: "read" | "write",
  self: Command,
  level: NeededLevel = usualLevel(purpose, self),
): Promise<Session> {
  noteNeededLevel(self, environment.folders.at(-1) ?? "", level);
  const session = await chooseAfterMove(environment, purpose, self).catch(
    async (error: unknown) => {
      if (isCallError(error) && ["access_denied", "unrecognized_client"].includes(error.code)) {
        await deleteOfflineCopies(environment, self);
      }
      throw error;
    },
  );
  if (session.tokenWarning !== undefined) printWarning(session.tokenWarning, self);
  return session;
}

function usualLevel(purpose: "read" | "write", self: Command): NeededLevel {
  return purpose === "read" || self.opts<EnvironmentOptions>().propose ? "list" : "write";
}

export async function deleteOfflineCopies(environment: Environment, self: Command): Promise<void> {
  // A token that came through a pipe cannot be read again.
  const options = attempt(() => clientOptionsOf(self));
  if (options) (await import("../run/offline.ts")).deleteCopiesFor(options, environment);
}

/** The errors of the nearest region after which another is tried. */
const passedOver: Record<"read" | "write", typeof isOutage> = {
  read: isOutage,
  // A new definition may not have been replicated yet.
  write: (code) => isOutage(code) || code === "secret_not_found",
};

const chooseAfterMove: typeof choose = async (environment, purpose, self) => {
  const startMs = performance.now();
  for (let tries = 1; ; tries += 1) {
    try {
      return await choose(environment, purpose, self);
    } catch (error) {
      if (!(error instanceof OnlyReplicas) || performance.now() - startMs >= error.waitMs) {
        throw error;
      }
      // A token that came through a pipe cannot be read again.
      if (attempt(() => clientOptionsOf(self)) === undefined) throw error;
      if (tries === 1) {
        printWarning("Waiting for a move between regions that may be in progress.", self);
      }
      await pause(moveWaitMs.betweenTries);
    }
  }
};

async function choose(
  environment: Environment,
  purpose: "read" | "write",
  self: Command,
): Promise<Session> {
  const { otherRegions = [], ...near } = clientOptionsOf(self);
  const failures: unknown[] = [];
  const nearest = await openIn(near, environment, failures, passedOver[purpose]);
  const primary = purpose === "write" && nearest ? await primaryElsewhere(nearest) : undefined;
  if (nearest && primary === undefined && (purpose === "read" || hasHome(nearest))) return nearest;
  for (const access of otherRegions) {
    const session = await openIn(access, environment, failures, () => true);
    const isCopy = session !== undefined && (await primaryElsewhere(session)) !== undefined;
    // Another region that lacks the folder says nothing about it.
    const hasFolder =
      session !== undefined &&
      (hasHome(session) || (await isActiveFor(session, near.region, primary)));
    if (hasFolder && (!isCopy || purpose === "read")) {
      const other = `the region at ${access.endpoints.join()}`;
      if (isCopy) {
        session.fallback = `The nearest region does not serve, and ${other} has only its replicas.`;
      } else printWarning(`Using ${other}, which has ${session.home}.`, self);
      nearest?.client.close();
      return session;
    }
    session?.client.close();
  }
  if (nearest === undefined) throw failures[0];
  if (primary !== undefined) {
    const waitMs = await timeForMove(nearest, primary).finally(() => {
      nearest.client.close();
    });
    throw new OnlyReplicas(nearest.home, { primary, failures, waitMs });
  }
  await warnOfStandby(nearest, self);
  return nearest;
}

const moveWaitMs = { afterChange: 15_000, beforeChange: 5_000, betweenTries: 300 };

/**
 * How long a write waits for a planned move. During one, the secrets are replicas in both regions
 * for a moment, and a load balancer needs some seconds to follow. Secrets are handed over shortly
 * before the active region changes, so replicas in the active region may also mean a move.
 */
async function timeForMove({ client }: Session, primary: string): Promise<number> {
  const { region, standby, hasJustMoved } = await client.status();
  if (hasJustMoved === true) return moveWaitMs.afterChange;
  if (standby === undefined || standby.activeRegion !== region) return 0;
  return standby.otherRegions.includes(primary) ? moveWaitMs.beforeChange : 0;
}

/** Undefined if the region does not serve. */
async function openIn(
  access: Parameters<typeof connect>[0],
  environment: Environment,
  failures: unknown[],
  tolerates: typeof isOutage,
): Promise<Session | undefined> {
  const client = await connect({ deadlineMs: 30_000, ...access }, environment.folders.at(-1));
  try {
    return await Session.open(client, environment);
  } catch (error) {
    client.close();
    if (!isCallError(error) || !tolerates(error.code)) throw error;
    failures.push(error);
    return undefined;
  }
}

function hasHome({ folders, definition }: Session): boolean {
  return definition !== undefined || folders.at(-1)?.secrets.some(hasVariables) === true;
}

/** Whether a new folder of the nearest region belongs in this session's region. */
async function isActiveFor({ client }: Session, nearest = "", primary = ""): Promise<boolean> {
  const { region, standby } = await client.status();
  if (standby === undefined || standby.activeRegion !== region) return false;
  return region === primary || standby.otherRegions.includes(nearest);
}

/** A folder that is empty in a standby region may only be one that is not replicated. */
async function warnOfStandby({ client, home }: Session, self: Command): Promise<void> {
  const { secretList } = await client.listSecrets({ maxResults: 100 }).catch((error: unknown) => {
    if (!isCallError(error)) throw error;
    return { secretList: [] };
  });
  const primaries = secretList.flatMap(({ primaryRegion }) => primaryRegion ?? []);
  if (primaries.length === 0) return;
  const { region = "", standby } = await client.status();
  if (standby !== undefined) return;
  const other = primaries.find((each) => each !== region);
  if (other === undefined) return;
  const message = `${home} is new in ${region}, which holds replicas from ${other}.`;
  printWarning(`${message} What you write here does not reach ${other}.`, self);
}

/** Undefined unless all of the last folder's secrets are replicas, or it is empty in a standby. */
async function primaryElsewhere(session: Session): Promise<string | undefined> {
  const primaries = await primariesOf(session);
  if (primaries.includes(undefined)) return undefined;
  const { region, standby } = await session.client.status();
  const regions = primaries.length === 0 ? [standby?.activeRegion] : primaries;
  return regions.includes(region) ? undefined : regions[0];
}

/** Of each secret of the last folder. An empty environment belongs where its definition does. */
async function primariesOf({ client, folders, home }: Session): Promise<(string | undefined)[]> {
  const { secrets = [], definition } = folders.at(-1) ?? {};
  if (secrets.length > 0 || !definition) return secrets.map(({ primaryRegion }) => primaryRegion);
  try {
    return [(await client.describeSecret({ secretId: definitionName(home) })).primaryRegion];
  } catch (error) {
    if (isCallError(error) && error.code === "access_denied") return [];
    throw error;
  }
}

interface ReplicaFacts {
  readonly primary: string;
  /** The errors of the other regions that were tried. */
  readonly failures: readonly unknown[];
  readonly waitMs: number;
}

class OnlyReplicas extends CommandFailure {
  /** For how long to try again, because a move may be the cause. */
  readonly waitMs: number;

  constructor(folder: string, { primary, failures, waitMs }: ReplicaFacts) {
    super(
      "replica_read_only",
      `Nothing was changed: this region has only replicas of ${folder}`,
      failures.length > 0
        ? `Its primary region is ${primary}, and one of HOLDFAST_OTHER_REGIONS does not respond: try again, or ask for a failover.`
        : `Change it in its primary region, ${primary}: log in there, or add it to HOLDFAST_OTHER_REGIONS, a list of files that each set HOLDFAST_ENDPOINT, HOLDFAST_TOKEN and HOLDFAST_CA_FILE. If ${primary} is down, ask an operator for a failover.`,
    );
    this.waitMs = waitMs;
  }
}
