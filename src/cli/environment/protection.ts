// Turns the protection of an environment on and off, for `env update`.
import { emptyDefinition } from "../../features/environments/shared/read-definitions.ts";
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
