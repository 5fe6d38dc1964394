// Turns the protection of an environment on and off, for `env update` and `setup`.
import type { Command } from "commander";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import type { HoldfastClient } from "../../client/client.ts";
import { definitionName } from "../../contract/environment-definition.ts";
import {
  emptyDefinition,
  fetchEnvironments,
} from "../../features/environments/shared/read-definitions.ts";
import { isProduction } from "../../features/environments/shared/stages.ts";
import { isCallError } from "../core/errors.ts";
import { agreesByDefault, mayPrompt } from "../core/input.ts";
import type { Output } from "../core/output.ts";
import { labelOf } from "../run/project.ts";
import { viewOf } from "./definitions.ts";
import type { Session } from "./session.ts";

interface Request {
  readonly isProtected: boolean;
  readonly dryRun?: true | undefined;
}

export async function setProtection(session: Session, request: Request): Promise<Output> {
  const { client, home, environment, definition = emptyDefinition } = session;
  const { isProtected, dryRun = false } = request;
  await client.setEnvironmentProtection({ name: home, ...request });
  const wasProtected = session.folders.at(-1)?.isProtected === true;
  const label = labelOf(environment);
  const json = {
    ...viewOf(home, definition),
    Protected: isProtected,
    DryRun: dryRun,
    Changed: isProtected !== wasProtected,
  };
  if (!json.Changed) {
    return { json, text: `${label} is ${isProtected ? "already" : "not"} protected.` };
  }
  return { json, text: describeChange(label, request) };
}

function describeChange(label: string, { isProtected, dryRun }: Request): string {
  if (dryRun) return `Would ${isProtected ? "protect" : "end the protection of"} ${label}.`;
  return isProtected
    ? `Protected ${label}. The server rejects a write that would remove a variable, or make it unreadable.`
    : `${label} is no longer protected.`;
}

export interface ProtectionOffer {
  readonly client: HoldfastClient;
  /** This is the application's folder, such as `shop/`. */
  readonly prefix: string;
  /** This is the value of --protect or --no-protect. Without either, a person is asked. */
  readonly protect?: boolean | undefined;
  readonly dryRun?: true;
  readonly self: Command;
}

export interface Protected {
  readonly folders: readonly string[];
  readonly lines: readonly string[];
  /** This is true if --protect was given, and some production environment is not protected. */
  readonly isFailure: boolean;
}

/** Protects those of the application's environments `names` that are named like production. */
export async function protectProduction(
  offer: ProtectionOffer,
  names: readonly string[],
): Promise<Protected> {
  const { client, prefix, protect, dryRun } = offer;
  const result = { folders: [] as string[], lines: [] as string[], isFailure: false };
  if (!(protect ?? mayPrompt(offer.self))) return result;
  const candidates = names.filter(isProduction).map((name) => `${prefix}${name}/`);
  if (candidates.length === 0 && protect) {
    const remedy = quotedCommand("env update", "ENVIRONMENT", { protect: true });
    const line = `No defined environment is named like production, so none was protected. Use ${remedy}.`;
    return { ...result, lines: [line], isFailure: true };
  }
  const existing = candidates.length > 0 ? await fetchEnvironments(client, { prefix }) : undefined;
  for (const folder of candidates) {
    const found = existing?.get(folder);
    if (found?.isProtected === true) {
      result.folders.push(folder);
    } else if (protect ?? (await acceptsOffer(client, folder))) {
      const request = { isProtected: true, dryRun };
      // In a dry run, the definition may not exist yet.
      const failure = dryRun && !found ? undefined : await tryToProtect(client, folder, request);
      result.lines.push(failure ?? describeChange(folder, request));
      if (failure === undefined) result.folders.push(folder);
      else result.isFailure = protect === true;
    }
  }
  return result;
}

/** Returns a message if the server refuses. The rest of a set-up is done by then, and stays. */
async function tryToProtect(
  client: HoldfastClient,
  folder: string,
  request: Request,
): Promise<string | undefined> {
  try {
    await client.setEnvironmentProtection({ name: folder, ...request });
    return undefined;
  } catch (error) {
    if (!isCallError(error)) throw error;
    return `Could not protect ${folder}. ${error.message.replace(/\.?$/, ".")}`;
  }
}

/** Asks only a person who may protect the environment. */
async function acceptsOffer(client: HoldfastClient, folder: string): Promise<boolean> {
  const checks = [{ action: "holdfast:PutGrant", resource: definitionName(folder) }];
  if ((await client.checkPermissions({ checks })).allowed[0] !== true) return false;
  return agreesByDefault(
    `Protect ${folder}, so that no client can remove or break a variable by accident?`,
  );
}
