// The options of `holdfast access provider put` that set up single sign-on.
import { Option } from "commander";
import type { RequestTo } from "../../client/client.ts";
import { collect } from "../core/command.ts";
import { UsageError } from "../core/errors.ts";
import { readText } from "../core/input.ts";

export const signOnOptions = [
  new Option("--sso", "offer it on the console's sign-in page; --audience is the client ID"),
  new Option("--no-sso", "stop offering it"),
  new Option("--client-secret-file <file>", "with --sso: the OAuth client secret, if there is one"),
  new Option("--scope <name>", "with --sso: a further scope, such as groups; repeatable").argParser(
    collect,
  ),
  new Option("--groups-claim <name>", "with --sso: the claim that lists groups; groups by default"),
  new Option("--label <text>", "with --sso: its name on the sign-in page"),
];

export interface SignOnOptions {
  readonly sso?: boolean;
  readonly clientSecretFile?: string;
  readonly scope?: string[];
  readonly groupsClaim?: string;
  readonly label?: string;
}

/** Undefined if single sign-on is to stay as it is. */
export async function signOnRequest(
  options: SignOnOptions,
): Promise<Omit<RequestTo<"SetSingleSignOn">, "provider"> | undefined> {
  const { sso: enabled, clientSecretFile: file, scope: scopes, groupsClaim, label } = options;
  if (enabled !== true && (file ?? scopes ?? groupsClaim ?? label) !== undefined) {
    throw new UsageError("The options of single sign-on need --sso");
  }
  if (enabled === undefined) return undefined;
  const text = file && (await readText(file, { what: "the client secret", limitBytes: 4_096 }));
  return { enabled, clientSecret: text?.trim(), scopes, groupsClaim, label };
}
