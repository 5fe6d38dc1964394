// Chooses the region in which a command sees an environment. Its listing, its reads and its batch
// all go to that one, because another region may have only some of the secrets.
import type { Command } from "commander";
import { isOutage } from "../../client/call-errors.ts";
import { hasVariables } from "../../contract/environment/variables.ts";
import { clientOptionsOf, connect } from "../core/connection.ts";
import { CommandFailure, isCallError } from "../core/errors.ts";
import { printWarning } from "../core/output.ts";
import type { Environment } from "../run/project.ts";
import { Session } from "./session.ts";

/**
 * The nearest region that responds, or for a write the folder's primary region. A new variable in a
 * folder of replicas would never reach that.
 */
export async function openEnvironment(
  environment: Environment,
  purpose: "read" | "write",
  self: Command,
): Promise<Session> {
  const { otherRegions = [], ...near } = clientOptionsOf(self);
  const failures: unknown[] = [];
  for (const access of [near, ...otherRegions]) {
    const client = await connect({ deadlineMs: 30_000, ...access });
    try {
      const session = await Session.open(client, environment);
      const primary = await primaryElsewhere(session);
      const isNear = access === near;
      if (primary !== undefined && purpose === "write") throw onlyReplicas(session.home, primary);
      if (isNear) return session;
      const other = `the region at ${access.endpoints.join()}`;
      // Another region that lacks the folder says nothing about it.
      const hasFolder = session.folders.at(-1)?.secrets.some(hasVariables) === true;
      if (primary !== undefined) {
        session.fallback = `The nearest region does not serve, and ${other} has only its replicas.`;
      } else if (hasFolder) printWarning(`Using ${other}, which has ${session.home}.`, self);
      if (hasFolder) return session;
    } catch (error) {
      const isRegional =
        error instanceof CommandFailure || (isCallError(error) && isOutage(error.code));
      if (!isRegional && (access === near || !isCallError(error))) {
        client.close();
        throw error;
      }
      failures.push(error);
    }
    client.close();
  }
  throw failures[0];
}

/** Undefined unless all of the last folder's secrets are replicas. */
async function primaryElsewhere({ client, folders }: Session): Promise<string | undefined> {
  const primaries = folders.at(-1)?.secrets.map(({ primaryRegion }) => primaryRegion) ?? [];
  if (primaries.length === 0 || primaries.includes(undefined)) return undefined;
  return primaries.includes((await client.status()).region) ? undefined : primaries[0];
}

function onlyReplicas(folder: string, primary: string): CommandFailure {
  return new CommandFailure(
    "replica_read_only",
    `Nothing was changed: this region has only replicas of ${folder}`,
    `Change it in its primary region, ${primary}: log in there, or add it to HOLDFAST_OTHER_REGIONS.`,
  );
}
