// Opens the user's browser, and formats the message that accompanies a link to the console.
import { spawn } from "node:child_process";
import { shellWord } from "../../base/env-file.ts";
import type { HoldfastClient } from "../../client/client.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";

/** Longer than an opener takes to fail. One that is the browser itself keeps running. */
const openingMs = 1_500;

/** Whether a browser could be started. Other users can see `url` in the process list. */
export function openBrowser(url: string): Promise<boolean> {
  const standard = process.platform === "darwin" ? "open" : "xdg-open";
  const chosen = process.env["BROWSER"] ?? "";
  const child = spawn(chosen === "" ? standard : chosen, [url], {
    stdio: "ignore",
    detached: true,
    // The browser outlives the command, and has no use for its credentials.
    env: Object.fromEntries(
      Object.entries(process.env).filter(([name]) => !/^(?:HOLDFAST|AWS)_/.test(name)),
    ),
  });
  child.unref();
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, openingMs, true);
    const settle = (code: unknown): void => {
      clearTimeout(timer);
      resolve(code === 0);
    };
    child.on("error", settle).on("exit", settle);
  });
}

/** For `npm start` and `server dev`. Throws a `HoldfastError`, as when the console is off. */
export async function consoleInvitation(
  client: HoldfastClient,
  caFile: string | undefined,
): Promise<string> {
  const { url = "", validSeconds = 0 } = await client.createConsoleLink();
  const link = `The web console (works once, for ${validSeconds / 60} minutes; ${quotedCommand("console")} opens another link):
  ${url}`;
  if (caFile === undefined) return link;
  const trust =
    process.platform === "darwin"
      ? "security add-trusted-cert -p ssl -k ~/Library/Keychains/login.keychain-db"
      : 'certutil -d "sql:$HOME/.pki/nssdb" -A -t C,, -n holdfast -i';
  return `${link}

Your browser will warn about the certificate. Continue past the warning, or trust the CA:
  ${trust} ${shellWord(caFile)}`;
}
