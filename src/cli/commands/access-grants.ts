// `holdfast access`: grants, approval rules and access requests.
import { setTimeout as pause } from "node:timers/promises";
import { Argument, InvalidArgumentError, Option, type Command } from "commander";
import type { HoldfastClient } from "../../client/client.ts";
import { durationOf } from "../../base/time-text.ts";
import type { RequestOf } from "../../contract/operations.ts";
import type { AccessRequestDescription } from "../../generated/public-contract.ts";
import { requireHolder } from "../core/bare-names.ts";
import { command, group, wholeNumber } from "../core/command.ts";
import { allPages } from "../core/connection.ts";
import { yesOption } from "../core/input.ts";
import { warnIfMistyped } from "../guesses/names.ts";
import { print, printWarning, reply, type Output } from "../core/output.ts";
import { seconds } from "../core/time.ts";
import { commandLine } from "../../contract/commands/remedy.ts";
import { grantAccess, openingText, revokeAccess, until } from "../environment/grant.ts";
import { shareLines, shareMissing, sharesIn, unsharedText } from "../changes/sharing.ts";
import { grantLevels } from "../../contract/action-sets.ts";

type Level = RequestOf<"PutApprovalRule">["level"];

/** No approval rule offers `own`. */
const levels: readonly Level[] = ["list", "read", "write", "manage"];
const whoArgument = [
  "<who>",
  "an address or a name; in full, user/NAME, role/NAME, group/NAME, PROVIDER:group/NAME or readers/FOLDER/",
] as const;
const prefixArgument = ["<prefix>", "a folder such as shop/dev/, or '*' for every secret"] as const;
const targetArgument = [
  "<prefix>",
  "a folder such as shop/dev/, the name of one secret, or '*' for every secret",
] as const;
const targetsArgument = [
  "<prefix...>",
  "folders such as shop/dev/, names of secrets, or '*' for every secret",
] as const;
const idArgument = ["<id>", 'the request\'s ID, from "access requests"'] as const;
const pollMs = 1_000;

function levelArgument(choices: readonly string[] = levels): Argument {
  return new Argument("<level>", "each level includes those before it").choices(choices);
}

function levelOption(): Option {
  return new Option("--level <level>", "the highest level that the rule covers")
    .choices(levels)
    .makeOptionMandatory();
}

/** A bare number could be meant in any unit. */
function duration(text: string): number {
  if (/^[1-9]\d*[smhd]$/.test(text)) return seconds(text);
  throw new InvalidArgumentError("Expected a duration such as 30m, 12h or 7d.");
}

interface RuleOptions {
  readonly level: Level;
  readonly approvers: string[];
  readonly required?: number;
  readonly max?: number;
  readonly requesters?: string[];
  readonly breakGlass?: string[];
}

interface Filter {
  readonly prefix?: string;
}

interface RequestOptions {
  readonly for: number;
  readonly reason: string;
  readonly breakGlass?: true;
  readonly wait?: true;
}

export const grantCommands = [
  command(
    "access grant",
    "grant a level of access to folders",
    "group/developers write shop/dev/ shop/staging/",
    "readers/shop/prod/ read shared/prod/",
    "company:group/support read shop/prod/ --for 7d",
  )
    .details(
      "list: names and history. read: values. write: create, change and delete.\n" +
        "manage: rotate, replicate, delete permanently, and grant within the folder.\n" +
        "own: all of that, and the folder's service tokens and webhooks.\n" +
        "It replaces the holder's grant on the same folder. With --for, it is added to a permanent\n" +
        "grant, which applies again afterwards.\n" +
        "A grant to readers/FOLDER/ is a share: everyone with a grant on that folder gets it.",
    )
    .argument(...whoArgument)
    .addArgument(levelArgument(grantLevels))
    .argument(...targetsArgument)
    .option("--for <duration>", "such as 12h or 7d; by default until it is revoked", duration)
    .option("--with-sources", "also grant read, or only list, on the environments' sources")
    .call(grantAccess),

  command("access revoke", "revoke a holder's grants on folders", "group/developers shop/dev/")
    .details(
      "It revokes the holder's grants inside each folder too. It exits with 1 if the holder keeps\n" +
        "that access in another way, such as through a group, and names each way.",
    )
    .argument(...whoArgument)
    .argument(...targetsArgument)
    .addOption(yesOption)
    .call(revokeAccess),

  command(
    "access grants",
    "list your grants, and those on the folders that you manage",
    "",
    "--prefix shop/",
  )
    .argument("[who]", "only the grants to this holder itself")
    .option("--prefix <prefix>", "only those on this folder, and above and below it")
    .call(async (client, holder: string | undefined, ...[{ prefix }, self]: [Filter, Command]) => {
      const page = (nextToken?: string) => client.listGrants({ holder, prefix, nextToken });
      const grants = (await allPages("grants", page)).grants.toSorted((one, other) =>
        `${one.prefix} ${one.holder}`.localeCompare(`${other.prefix} ${other.holder}`, "en"),
      );
      if (holder !== undefined && grants.length === 0) await requireHolder(client, holder);
      if (prefix !== undefined && grants.length === 0) await warnIfMistyped(client, prefix, self);
      const columns = ["Prefix", "Holder", "Level", "ExpiresDate", "GrantedBy", "AccessRequestId"];
      // Scripts cut the text format by position, so a column never moves.
      const hasSyncs = grants.some(({ sync }) => sync);
      const hasTokens = hasSyncs || grants.some(({ serviceToken }) => serviceToken);
      const opensMore = grants.some(({ alsoOpens }) => alsoOpens.length > 0);
      if (opensMore || hasTokens) columns.push("AlsoOpens");
      if (hasTokens) columns.push("ServiceToken");
      if (hasSyncs) columns.push("Sync");
      return reply("ListGrantsResponse", { grants }, { columns: ["Grants", ...columns] });
    }),

  group("access approval", "manage who may request access to a folder, and who decides"),

  command(
    "access approval set",
    "set the approval rule for a level on a folder",
    "shop/prod/ --level read --approvers group/leads --max 4h --break-glass group/on-call",
  )
    .details("It replaces the rule for that level, and cancels its pending requests.")
    .argument(...prefixArgument)
    .addOption(levelOption())
    .requiredOption("--approvers <who...>", "who decides; never the requester")
    .option("--required <count>", "how many persons must approve; 1 by default", wholeNumber)
    .option("--max <duration>", "the longest grant, up to 7d; 8h by default", duration)
    .option("--requesters <who...>", "who may request; every person by default")
    .option("--break-glass <who...>", "who gets up to an hour without approval")
    .call(async (client, prefix: string, ...[options, self]: [RuleOptions, Command]) => {
      const {
        max: maxSeconds,
        requesters = ["*"],
        level,
        approvers,
        required,
        breakGlass,
      } = options;
      const request = { prefix, level, approvers, required, maxSeconds, requesters, breakGlass };
      const message = await client.putApprovalRule(request);
      for (const warning of message.warnings) printWarning(warning, self);
      await warnIfMistyped(client, message.rule?.prefix ?? prefix, self);
      const text = `Requests to ${level} ${message.rule?.prefix} now go to ${approvers.join(", ")}.${openingText(message.rule?.alsoOpens)}`;
      const shared = shareLines(await shareMissing(client, message.missingShares, self), "Shared");
      return reply("PutApprovalRuleResponse", message, [text, ...shared].join("\n"));
    }),

  command("access approval list", "list the rules that you manage or approve under", "")
    .option("--prefix <prefix>", "only those on this folder, and above and below it")
    .call(async (client, { prefix }: { prefix?: string }) => {
      const page = (nextToken?: string) => client.listApprovalRules({ prefix, nextToken });
      const columns = [
        "Prefix",
        "Level",
        "Approvers",
        "Required",
        "MaxSeconds",
        "Requesters",
        "BreakGlass",
      ];
      const all = await allPages("rules", page);
      if (all.rules.some(({ alsoOpens }) => alsoOpens.length > 0)) columns.push("AlsoOpens");
      return reply("ListApprovalRulesResponse", all, {
        columns: ["Rules", ...columns],
      });
    }),

  command("access approval delete", "delete an approval rule", "shop/prod/ --level read")
    .argument(...prefixArgument)
    .addOption(levelOption())
    .call(async (client, prefix: string, { level }: { level: Level }) => {
      const message = await client.deleteApprovalRule({ prefix, level });
      return reply(
        "DeleteApprovalRuleResponse",
        message,
        "Deleted the rule, and cancelled its pending requests.",
      );
    }),

  command(
    "access request",
    "request access to a folder for a limited time",
    'read shop/prod/ --for 1h --reason "Checkout fails" --wait',
  )
    .addArgument(levelArgument())
    .argument(...targetArgument)
    .requiredOption(
      "--for <duration>",
      "required: such as 30m or 2h, counted from the approval",
      duration,
    )
    .requiredOption("--reason <text>", "required: shown to the approvers, so never a secret")
    .option("--break-glass", "get it now, without approval, for an hour at most")
    .option("--wait", "wait for the decision, and fail unless it is approved")
    .call(
      async (
        client,
        ...[level, prefix, options, self]: [Level, string, RequestOptions, Command]
      ) => {
        const { reason, breakGlass, for: durationSeconds } = options;
        const { request } = await client.requestAccess({
          level,
          prefix,
          durationSeconds,
          reason,
          breakGlass,
        });
        if (options.wait !== true || request?.state !== "pending") return requestOutput(request);
        await print({ text: requestText(request) }, self, "stderr");
        const decided = await decisionOn(client, request);
        return { ...requestOutput(decided), isFailure: decided?.state !== "approved" };
      },
    ),

  command(
    "access requests",
    "list the access requests that you made or may decide",
    "--state pending",
  )
    .option("--state <state>", "pending, approved, rejected, ended, expired, lapsed or cancelled")
    .option("--requester <who>", "only those of this user or person")
    .call(async (client, { state, requester }: RequestOf<"ListAccessRequests">) => {
      const page = (nextToken?: string) =>
        client.listAccessRequests({ state, requester, nextToken });
      const columns = [
        "Id",
        "State",
        "Requester",
        "Level",
        "Prefix",
        "DurationSeconds",
        "ExpiresDate",
        "BreakGlass",
        "Reason",
      ];
      const all = await allPages("requests", page);
      if (requester !== undefined && all.requests.length === 0) {
        await requireHolder(client, requester);
      }
      if (all.requests.some(({ alsoOpens }) => alsoOpens.length > 0)) columns.push("AlsoOpens");
      return reply("ListAccessRequestsResponse", all, {
        columns: ["Requests", ...columns],
      });
    }),

  command("access approve", "approve another person's access request", "ID", "ID --for 30m")
    .argument(...idArgument)
    .option("--for <duration>", "a shorter time than was requested", duration)
    .call(async (client, id: string, options: { for?: number }) =>
      requestOutput(
        (await client.approveAccessRequest({ id, durationSeconds: options.for })).request,
      ),
    ),

  command("access reject", "reject an access request", "ID")
    .argument(...idArgument)
    .call(async (client, id: string) =>
      requestOutput((await client.rejectAccessRequest({ id })).request),
    ),

  command("access end", "withdraw an access request, or end its grant now", "ID")
    .argument(...idArgument)
    .call(async (client, id: string, ...[, self]: [object, Command]) => {
      const message = await client.endAccessRequest({ id });
      for (const warning of message.warnings) printWarning(warning, self);
      return reply(
        "EndAccessRequestResponse",
        message,
        message.request && requestText(message.request),
      );
    }),

  command("access aws-credentials", "print temporary AWS credentials with your own rights", "")
    .details(
      "For credential_process in ~/.aws/config. They last an hour, and end with your token or single sign-on.",
    )
    .call(async (client): Promise<Output> => {
      const issued = await client.getSignOnCredentials({});
      const credentials = {
        Version: 1,
        AccessKeyId: issued.accessKeyId,
        SecretAccessKey: issued.secretAccessKey,
        SessionToken: issued.sessionToken,
        Expiration: new Date(issued.expiresDate ?? 0).toISOString(),
      };
      return { text: JSON.stringify(credentials) };
    }),
];

type Request = AccessRequestDescription | undefined;

async function decisionOn(
  client: HoldfastClient,
  { id = "" }: AccessRequestDescription,
): Promise<Request> {
  for (;;) {
    await pause(pollMs);
    const { request } = await client.describeAccessRequest({ id });
    if (request?.state !== "pending") return request;
  }
}

function requestOutput(request: Request): Output {
  const unshared = sharesIn(request?.missingShares).map(unsharedText);
  const text = request && [requestText(request), ...unshared].join("\n");
  return reply("DescribeAccessRequestResponse", { request }, text);
}

function requestText(request: AccessRequestDescription): string {
  const { id = "", state, requester, level, prefix, durationSeconds = 0, required = 0 } = request;
  const start = `Request ${id} of ${requester} to ${level} ${prefix} is ${state}`;
  const note = request.hasExceptions
    ? " It leaves out the folders inside that have rules of their own."
    : "";
  const opens = openingText(request.alsoOpens);
  if (state === "approved") return `${start}${until(request.expiresDate)}.${note}${opens}`;
  if (state !== "pending") return `${start}.`;
  const missing = required - request.approvedBy.length;
  return `${start}. The access would last ${durationOf(durationSeconds)}.${opens} It needs ${missing} more ${missing === 1 ? "approval" : "approvals"}: ${commandLine("access approve", id)}`;
}
