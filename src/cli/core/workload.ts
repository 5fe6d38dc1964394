// Completes the access of a command that authenticates as a workload, and explains a rejection.
//
// The server finds the service token that trusts a workload by the token's subject and the folder
// that the client names. Only a workload needs that folder, so no other caller loads this file or
// parses the project file for it.
import { hash } from "node:crypto";
import type { Command } from "commander";
import type { ClientOptions, HoldfastError } from "../../client/client.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { isFullFolder, defaultAudience } from "../../contract/environment-metadata.ts";
import { isOfPullRequests } from "../../features/grants/shared/pull-request-subject.ts";
import { folderFinders, type TokenService } from "./job-access.ts";
import { claimsOf } from "./workload-token.ts";

/** These are the options with which the command connected last, if it did so as a workload. */
let latest: (ClientOptions & { readonly isDefault: boolean }) | undefined;

interface Known {
  /** This is the environment that the client is for, if the caller knows it. */
  readonly folder: string | undefined;
  /** This is set if the token is yet to be fetched. */
  readonly service: TokenService | undefined;
}

export async function completeWorkload(
  given: ClientOptions,
  command: Command,
  { folder, service }: Known,
): Promise<ClientOptions> {
  const usual = await folderFinders.get(command)?.();
  const found = folder ?? usual?.folder;
  const environment = found !== undefined && isFullFolder(found) ? found : undefined;
  let options = { ...given, environment };
  if (service !== undefined) {
    const readToken = await (await import("./job-token.ts")).followJobToken(service);
    options = { ...options, token: readToken(), readToken };
  }
  latest = { ...options, isDefault: usual?.isDefault === true && usual.folder === found };
  return options;
}

/** Says what to do if the server has rejected a workload's token. Undefined for another caller. */
export function explainRejection({ binding }: HoldfastError, command: Command): string | undefined {
  if (latest === undefined) return undefined;
  const { token, readToken, environment, isDefault } = latest;
  const claims = claimsOf(readToken?.() ?? token);
  const { sub: subject, exp, aud } = claims;
  if (typeof subject !== "string") return undefined;
  const stated = `This workload's subject is ${JSON.stringify(subject.slice(0, 1_024))}.`;
  if (Number(exp) * 1_000 <= Date.now()) return `${stated} Its token has expired.`;
  // The server's message says what to do, and a new service token would not help.
  if (binding !== undefined) return stated;
  if (runsForPullRequest(claims)) {
    return `${stated} It runs for a pull request, whose code has not been reviewed.`;
  }
  const hasFlag = command.options.some(({ short }) => short === "-e");
  const choose = hasFlag ? "add -e" : "set HOLDFAST_ENVIRONMENT";
  if (environment === undefined) {
    return `${stated} It named no environment, so no service token can trust it: ${choose} with a folder such as shop/prod/.`;
  }
  // A command with escapes in place of control characters would trust another subject.
  if (!/^[^\p{C}\p{Zl}\p{Zp}]{1,1024}$/u.test(subject)) return stated;
  const flags = { environment, provider: guessProvider(subject), subject };
  const create = quotedCommand("token create", suggestName(subject), flags);
  return [
    stated,
    isDefault &&
      `It named ${environment}, the project's default. For another environment, ${choose}.`,
    ![aud].flat().includes(defaultAudience) &&
      `Its audience is ${JSON.stringify(String(aud).slice(0, 256))}, which must be the provider's.`,
    `To trust it, an owner of ${environment} can run ${create}, with --level write if it changes variables.`,
    `If a service token already trusts it, ${quotedCommand("token list")} shows why that token no longer works.`,
  ]
    .filter(Boolean)
    .join(" ");
}

/** The folder may already have a token for another branch, so the name depends on the subject. */
function suggestName(subject: string): string {
  return `job-${hash("sha256", subject).slice(0, 6)}`;
}

/** The subject of a GitHub environment or a GitLab branch does not show what started the job. */
function runsForPullRequest(claims: Readonly<Record<string, unknown>>): boolean {
  const { sub, event_name: event, pipeline_source: source } = claims;
  return (
    isOfPullRequests(String(sub)) ||
    (typeof event === "string" && event.startsWith("pull_request")) ||
    source === "merge_request_event" ||
    source === "external_pull_request_event"
  );
}

/** A rejected caller cannot list the providers, so this gives the names that the manual uses. */
function guessProvider(subject: string): string {
  if (subject.startsWith("system:serviceaccount:")) return "kubernetes";
  if (subject.startsWith("project_path:") || process.env["GITLAB_CI"] === "true") return "gitlab";
  const isGitHub = subject.startsWith("repo:") || process.env["GITHUB_ACTIONS"] === "true";
  return isGitHub ? "github" : "PROVIDER";
}
