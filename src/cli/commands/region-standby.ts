// `holdfast region join` with a standby's token: the plan, the report, and how to sign in.
import type { Command } from "commander";
import { shellWord } from "../../base/env-file.ts";
import { oneLine, printErr } from "../../base/terminal.ts";
import type { HoldfastClient } from "../../client/client.ts";
import { commandLine, quotedCommand } from "../../contract/commands/remedy.ts";
import type { JoinRegionResponse } from "../../generated/public-contract.ts";
import { givenSettings, settingsOf } from "../core/connection.ts";
import { isCallError } from "../core/errors.ts";
import { passHazards } from "../core/hazards.ts";
import { confirmPlan, type PlanOptions } from "../core/input.ts";
import { reply, type Output } from "../core/output.ts";
import { namedProfile, readProfiles, requireProfile } from "../core/profiles.ts";
import { readinessText } from "./region-rules.ts";
import { findFollowerHazards } from "./used-keys.ts";

/** The region that issued a standby's token; undefined for any other token. */
export async function standbyInviter(ticket: string): Promise<string | undefined> {
  const { decodeToken, standbyMark } = await import("../../contract/peering-token.ts");
  const decoded = decodeToken(ticket);
  return decoded?.token.startsWith(standbyMark) === true ? oneLine(decoded.region) : undefined;
}

export async function joinAsStandby(
  client: HoldfastClient,
  { ticket, active }: Readonly<Record<"ticket" | "active", string>>,
  self: Command,
): Promise<Output> {
  const explain = (error: unknown): never => {
    if (isCallError(error) && error.awsType === "UnrecognizedClientException") {
      printErr(
        `An earlier attempt may have replaced the credentials. ${signInText(active, "standby", self)}`,
      );
    }
    throw error;
  };
  const { region = "", identityHome, regions } = await client.listRegions({}).catch(explain);
  const link = regions.find((each) => each.region === active);
  const isFollowing = identityHome === active && link?.sharesIdentities === true;
  // A region that is linked again, as after a restore, has the same keys as the active one.
  if (link === undefined) await passHazards(await findFollowerHazards(client, active), self);
  const plan = [
    `${region} will receive every secret of ${active}, and only the active region will create secrets.`,
    ...(isFollowing ? [] : await followPlan(client, active)),
    `The secrets that ${region} already has stay, and get no replica by this set-up. The policies of ${active} decide who reads them.`,
  ];
  await confirmPlan(plan.join("\n"), self.opts<PlanOptions>());
  const message = await client
    .joinRegion({ ticket, standby: true, waitSeconds: 18 })
    .catch(explain);
  const { readiness, awaitsFailback } = message;
  const signIn = isFollowing
    ? ""
    : `Only the credentials of ${active} work here from now on. ${signInText(active, region, self)}`;
  const isFailure =
    readiness === undefined || !(awaitsFailback === true || readiness.ready === true);
  return reply("JoinRegionResponse", message, {
    text: outcomeText(region, message) + signIn,
    isFailure,
  });
}

function outcomeText(
  here: string,
  { region = "", readiness, awaitsFailback, retiredRegions }: JoinRegionResponse,
): string {
  if (readiness === undefined) {
    return `The regions are linked, but the set-up has not finished. It continues in the background. ${quotedCommand("region status")} in ${region} shows what delays it.\n`;
  }
  if (awaitsFailback === true) {
    return `${here} is linked again with ${region}, which has taken over from it. Next, run ${quotedCommand("region failback")} there.\n`;
  }
  const next =
    readiness.ready === true
      ? ""
      : `To check again, run ${quotedCommand("region readiness", { to: here })}.\n`;
  const retired = retiredRegions.map(
    (each) => `${each} is retired. Its name goes on working in both regions.\n`,
  );
  return `${here} is the standby of ${region}.\n${retired.join("")}${readinessText(readiness)}${next}`;
}

/** `login` comes last, because its prompt would read a line that is pasted after it. */
function signInText(active: string, profile: string, self: Command): string {
  const given = givenSettings(self);
  const isComplete = "HOLDFAST_ENDPOINT" in given && "HOLDFAST_TOKEN" in given;
  const name = namedProfile(self) ?? (isComplete ? undefined : readProfiles().current);
  const stored = name === undefined ? {} : settingsOf(requireProfile(readProfiles(), name));
  const { HOLDFAST_ENDPOINT: endpoint = "", HOLDFAST_CA_FILE: caFile } = { ...stored, ...given };
  const trust = caFile === undefined ? "" : ` --ca-file ${shellWord(caFile)}`;
  return (
    `To sign in, run these lines, and enter a token that works in ${active}, such as the HOLDFAST_TOKEN that created the invitation:\n` +
    "  unset HOLDFAST_TOKEN HOLDFAST_ENDPOINT HOLDFAST_CA_FILE HOLDFAST_REGION AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY\n" +
    `  export HOLDFAST_PROFILE=${shellWord(profile)}\n` +
    `  ${commandLine("login", { tokenStdin: true })} --endpoint ${shellWord(endpoint)}${trust}\n`
  );
}

export async function followPlan(client: HoldfastClient, source: string): Promise<string[]> {
  const { region = "" } = await client.listRegions({});
  if (region === source) return [`${region} will keep its identities and manage them itself.`];
  // A caller may be allowed to follow a region but not to list principals.
  const listed = await client.listPrincipals({}).catch((error: unknown) => {
    if (!isCallError(error)) throw error;
  });
  const names = listed?.principals.map(({ principal = "" }) => principal) ?? [];
  const more = names.length > 20 || listed?.nextToken !== undefined ? " and more" : "";
  return [
    `The principals, groups, policies and credentials of ${region} will be replaced by those of ${source}.`,
    ...(names.length === 0
      ? []
      : [`Principals in ${region} now: ${names.slice(0, 20).join(", ")}${more}`]),
    `Credentials issued in ${region} will stop working. Make sure that you have one from ${source}.`,
  ].map(oneLine);
}
