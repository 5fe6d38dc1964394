// Does the work of `holdfast token`.
import { isPreviews } from "../run/token-mismatch.ts";
import type { Command } from "commander";
import { oneLine, printErr } from "../../base/terminal.ts";
import type { HoldfastClient, ReplyFrom } from "../../client/client.ts";
import { commandLine } from "../../contract/commands/remedy.ts";
import { findTrustHazards } from "../../features/environments/shared/trust-hazards.ts";
import {
  describeLastUse,
  describeOverlap,
  explainNoCredential,
  splitCredentials,
} from "../../features/grants/shared/token-credentials.ts";
import type {
  ServiceCredential,
  ServiceTokenDescription,
  ServiceTrust,
} from "../../generated/public-contract.ts";
import { shareLines, shareMissing } from "../changes/sharing.ts";
import { allPages, clientOptionsOf, connect } from "../core/connection.ts";
import { unlessDenied, UsageError } from "../core/errors.ts";
import { isoDate, printWarning, reply, type Output } from "../core/output.ts";
import { warnOfEmpty } from "../guesses/names.ts";
import { environmentOf } from "../run/project.ts";
import { writeStep } from "./pipeline-step.ts";
import { assert } from "../../base/assert.ts";
import { passHazards } from "../core/hazards.ts";

interface Options {
  readonly environment?: string;
  readonly level?: "list" | "read" | "write";
  readonly for?: number;
  readonly overlap?: number;
  readonly aws?: true;
  readonly provider?: string;
  readonly subject?: string;
}

const daySeconds = 86_400;

export async function create(name: string, options: Options, self: Command): Promise<Output> {
  const kind = chooseKind(options);
  const { provider, subject } = options;
  const prefix = await findFolder(options);
  using client = await connect(clientOptionsOf(self));
  await passHazards(await findTrustHazards(client, { prefix, subject }), self);
  // The credential is shown only once, so nothing that can fail comes between it and its output.
  const step = await writeStep(client, { prefix, kind, provider, subject }, self);
  await warnIfEmpty(client, prefix, self);
  const request = {
    prefix,
    name,
    kind,
    level: options.level,
    lifetimeSeconds: options.for,
    provider,
    subject,
  } as const;
  const created = await client.createServiceToken(request);
  for (const warning of created.warnings) printWarning(warning, self);
  const shared = await shareMissing(client, created.missingShares, self).catch((error: unknown) => {
    printWarning(`A source was not shared. ${String(error)}`, self);
    return [];
  });
  for (const line of shareLines(shared, "Shared")) printErr(`${oneLine(line)}\n`);
  // The step reads values, which a token with the level list cannot.
  const text = [...describeCreated(created), ...(options.level === "list" ? [] : [step])];
  return reply("CreateServiceTokenResponse", created, text.join("\n\n"));
}

/** Throws `UsageError`. */
function chooseKind({ aws, provider, subject }: Options): "token" | "access-key" | "trust" {
  if ((provider ?? subject) === undefined) return aws ? "access-key" : "token";
  if (provider === undefined || subject === undefined) {
    throw new UsageError("--provider and --subject go together");
  }
  if (aws) {
    throw new UsageError(
      "--aws does not go with --provider: an AWS client needs a role for its OIDC token, which an administrator creates",
    );
  }
  return "trust";
}

function describeCreated(created: ReplyFrom<"CreateServiceToken">): readonly string[] {
  assert(created.serviceToken !== undefined, "the response describes the new token");
  const { name, level, prefix, credentials, provider, subject, trust } = created.serviceToken;
  const start = `Created the service token ${name}, which may ${level} ${prefix}`;
  if (trust === undefined) {
    return [`${start} until ${formatEnd(credentials[0])}.`, describeCredential(created)];
  }
  const end = trust.expiresDate === undefined ? "" : ` until ${isoDate(trust.expiresDate)}`;
  return [`${start}${end}. It trusts ${subject} of ${provider}, so there is no secret to store.`];
}

export async function renew(name: string, options: Options, self: Command): Promise<Output> {
  const prefix = await findFolder(options);
  using client = await connect(clientOptionsOf(self));
  const times = { overlapSeconds: options.overlap, lifetimeSeconds: options.for };
  const renewed = await client.renewServiceToken({ prefix, name, ...times });
  for (const warning of renewed.warnings) printWarning(warning, self);
  const { overlap = daySeconds } = options;
  const { current, earlier } = splitCredentials(renewed.serviceToken?.credentials ?? []);
  const sooner = commandLine("token renew", name, { environment: prefix, overlap: "15m" });
  const summary = [
    `Renewed the service token ${name} of ${prefix} until ${formatEnd(current)}.`,
    ...describeOverlap(renewed, overlap, isoDate),
    ...(earlier.length > 0 && options.overlap === undefined
      ? [
          `If it has leaked, run this now, and store the credential that it prints instead of the one below: ${sooner}`,
        ]
      : []),
  ];
  const text = `${summary.join("\n")}\n\n${describeCredential(renewed)}`;
  return reply("RenewServiceTokenResponse", renewed, text);
}

export async function revoke(name: string, options: Options, self: Command): Promise<Output> {
  const prefix = await findFolder(options);
  using client = await connect(clientOptionsOf(self));
  await client.revokeServiceToken({ prefix, name });
  return {
    json: { Prefix: prefix, Name: name },
    text: `Revoked the service token ${name} of ${prefix}.`,
  };
}

export async function list(options: Options, self: Command): Promise<Output> {
  const prefix = options.environment === undefined ? undefined : await findFolder(options);
  using client = await connect(clientOptionsOf(self));
  const page = (nextToken?: string) => client.listServiceTokens({ prefix, nextToken });
  const { serviceTokens } = await allPages("serviceTokens", page);
  const ServiceTokens = serviceTokens
    .map(toRow)
    .sort((one, other) =>
      `${one.Prefix} ${one.Name}`.localeCompare(`${other.Prefix} ${other.Name}`, "en"),
    );
  const columns = [
    "ServiceTokens",
    "Prefix",
    "Name",
    "Level",
    "State",
    "LastUsedDate",
    "ExpiresDate",
    "ReceivedBy",
    ...(serviceTokens.some(({ trust }) => trust) ? ["Provider", "Subject"] : []),
  ] as const;
  const none = `You own no service token. To create one: ${commandLine("token create", "NAME", { environment: "ENVIRONMENT" })}`;
  return { json: { ServiceTokens }, columns, ...(ServiceTokens.length === 0 && { text: none }) };
}

function toRow(token: ServiceTokenDescription) {
  const { trust, provider } = token;
  const row = trust ? summarizeTrust(trust, provider) : summarizeCredentials(token.credentials);
  let { State } = row;
  if (token.level === undefined) State = "its grant was revoked";
  if (token.disabled) State = "disabled";
  return {
    Prefix: token.prefix,
    Name: token.name,
    Level: token.level,
    Kind: token.kind,
    State,
    // The server records only the day of a use.
    LastUsedDate: row.usedAt === undefined ? undefined : isoDate(row.usedAt).slice(0, 10),
    ExpiresDate: row.ExpiresDate,
    ReceivedBy: row.ReceivedBy,
    Principal: token.principal,
    Credentials: token.credentials
      .filter(({ active }) => active)
      .map(({ id, receivedBy, expiresDate, lastUsedDate }) => ({
        Id: id,
        ReceivedBy: receivedBy,
        ExpiresDate: formatOptional(expiresDate),
        LastUsedDate: formatOptional(lastUsedDate)?.slice(0, 10),
      })),
    ...(trust && { Provider: provider, Subject: token.subject, CreatedBy: trust.createdBy }),
  };
}

interface Summary {
  readonly State: string | undefined;
  readonly usedAt: number | undefined;
  readonly ExpiresDate: string | undefined;
  readonly ReceivedBy?: string | undefined;
}

/** A row describes the current credential, but its state and its last use cover the others too. */
function summarizeCredentials(credentials: readonly ServiceCredential[]): Summary {
  const { current, earlier } = splitCredentials(credentials);
  const uses = credentials.flatMap(({ lastUsedDate }) => lastUsedDate ?? []);
  const endings = earlier.map((each) => {
    const { receivedBy = "an administrator", expiresDate } = each;
    const end = expiresDate === undefined ? "never ends" : `ends ${isoDate(expiresDate)}`;
    return `the old credential, which ${receivedBy} received, ${end} and ${describeLastUse(each)}`;
  });
  const working =
    current === undefined || earlier.length === 0
      ? "active"
      : ["renewed", ...endings, `the new one ${describeLastUse(current)}`].join("; ");
  return {
    State: explainNoCredential(credentials, Date.now()) ?? working,
    usedAt: uses.length === 0 ? undefined : Math.max(...uses),
    ExpiresDate: formatOptional(current?.expiresDate),
    ReceivedBy: current?.receivedBy,
  };
}

function formatOptional(time: number | undefined): string | undefined {
  return time === undefined ? undefined : isoDate(time);
}

function summarizeTrust(trust: ServiceTrust, provider: string | undefined): Summary {
  const { state, lastUsedDate, expiresDate } = trust;
  const causes: Partial<Record<string, string>> = {
    stopped: `${provider} was closed, replaced or deleted`,
    overruled: "an administrator has bound its subject",
  };
  return {
    State: [state, state && causes[state]].filter(Boolean).join("; "),
    usedAt: lastUsedDate,
    ExpiresDate: formatOptional(expiresDate),
  };
}

function formatEnd(credential: ServiceCredential | undefined): string {
  assert(credential?.expiresDate !== undefined, "a new credential has an end");
  return isoDate(credential.expiresDate);
}

/** Throws `UsageError` for an environment of several folders, which one grant cannot cover. */
export async function findFolder({ environment }: Pick<Options, "environment">): Promise<string> {
  const [folder, ...others] = (await environmentOf(environment)).folders;
  if (folder !== undefined && others.length === 0) return folder;
  throw new UsageError(
    `The project file lists several folders for this environment: convert it with "${commandLine("setup", "APPLICATION")}", or name one folder`,
  );
}

/** A token may precede its environment, but a mistyped name is more likely. */
async function warnIfEmpty(client: HoldfastClient, prefix: string, self: Command): Promise<void> {
  const listed = await unlessDenied(client.listFolder({ prefix, maxResults: 1 }));
  if (listed === undefined || listed.folders.length + listed.secretList.length > 0) return;
  const defined = await unlessDenied(client.listEnvironments({ prefix }));
  if (defined?.environments.length !== 0) return;
  if (!isPreviews(prefix)) await warnOfEmpty(client, prefix, self);
}

function describeCredential({
  token,
  accessKeyId,
  secretAccessKey,
}: ReplyFrom<"CreateServiceToken" | "RenewServiceToken">): string {
  const variables =
    token === undefined
      ? `AWS_ACCESS_KEY_ID=${accessKeyId}\nAWS_SECRET_ACCESS_KEY=${secretAccessKey}`
      : `HOLDFAST_TOKEN=${token}`;
  return `Store this in the pipeline's secrets now, because it is not shown again:\n\n${variables}`;
}
