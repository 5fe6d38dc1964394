// `holdfast login --sso`. The node is the OpenID Connect client. It redirects the browser to a
// loopback port of this process (RFC 8252) with a code that only this process can redeem (PKCE).
// A browser on another machine shows that code instead, and the person pastes it.
import { createHash, randomBytes } from "node:crypto";
import { once } from "node:events";
import { createServer, type IncomingMessage } from "node:http";

import type { AddressInfo } from "node:net";
import { systemCas } from "../../base/system-cas.ts";
import { HiddenPrompt } from "../../base/hidden-prompt.ts";
import { printErr } from "../../base/terminal.ts";
import { openBrowser } from "../core/browser.ts";
import { CommandFailure, UsageError } from "../core/errors.ts";
import { sendRequest, type OutboundResponse } from "../../base/outbound-http.ts";

interface Console {
  readonly origin: string;
  /** PEM, beside the system's CAs: a load balancer may have a public certificate. */
  readonly ca: string | undefined;
}

const signedInPage = `<!doctype html><html lang="en"><title>Holdfast</title><link rel="icon" href="data:,">
<meta name="color-scheme" content="light dark">
<p style="margin-top: 30vh; text-align: center; font: 1.2rem system-ui">
The command line is signed in. You can close this tab.`;

const waitMinutes = 5;
const timeoutMs = 30_000;
const maxResponseBytes = 64 * 1024;

/** `holdfast server` puts HTTPS on the port after that of gRPC. */
export function consoleOriginOf(url: string | undefined, endpoint: string): string {
  const guess = endpoint.replace(/,.*/, "").replace(/\d+\s*$/, (port) => String(Number(port) + 1));
  const chosen = url ?? `https://${guess.trim()}`;
  if (chosen.startsWith("https://") && URL.canParse(chosen)) return new URL(chosen).origin;
  throw new UsageError("--sso takes the console's URL, such as https://secrets.example.com:7401");
}

/** Returns a token of the gRPC API. */
export async function tokenBySingleSignOn(
  console: Console,
  browser: "here" | "remote",
): Promise<string> {
  const { sso = [], url } = await post<{ sso?: unknown[]; url: string }>(console, "session", {});
  if (sso.length === 0) {
    throw new CommandFailure(
      "sso_failed",
      `The console at ${console.origin} has no single sign-on.`,
      "Ask an administrator to set up single sign-on, or log in with a token.",
    );
  }
  const verifier = randomBytes(32).toString("base64url");
  const challenge = createHash("sha256").update(verifier).digest("base64url");
  const attempt: Attempt = {
    pageFor: (port) => `${consoleOriginOf(url, "")}/console/#cli=${port}.${challenge}`,
    redeem: async (code) =>
      (await post<{ token: string }>(console, "sso/token", { code, verifier })).token,
  };
  return browser === "here" ? byRedirect(attempt) : byPastedCode(attempt);
}

interface Attempt {
  /** With port 0, the page shows the code. */
  readonly pageFor: (port: number) => string;
  readonly redeem: (code: string) => Promise<string>;
}

/** Over SSH, a browser can be started only if something forwards it. */
export function isRemoteShell({ SSH_CONNECTION, BROWSER, DISPLAY } = process.env): boolean {
  return Boolean(SSH_CONNECTION) && !BROWSER && !DISPLAY;
}

async function byPastedCode({ pageFor, redeem }: Attempt): Promise<string> {
  printErr(`Sign in with a browser on any machine, at:\n  ${pageFor(0)}\n`);
  using prompt = new HiddenPrompt();
  const pasted = await prompt.ask("Paste the code that it shows (hidden): ");
  if (/^[\w-]{1,6000}$/.test(pasted)) return await redeem(pasted);
  throw new CommandFailure("sso_failed", "That is not a code.", "Run the command again.");
}

async function byRedirect({ pageFor, redeem }: Attempt): Promise<string> {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  let timer: NodeJS.Timeout | undefined;
  const token = new Promise<string>((resolve, reject) => {
    let failure = `The sign-in was not completed within ${waitMinutes} minutes.`;
    timer = setTimeout(() => {
      reject(new CommandFailure("sso_failed", failure, "Run the command again."));
    }, waitMinutes * 60_000);
    server.on("request", (http: IncomingMessage, response) => {
      const code = /^\/\?code=([\w-]+)$/.exec(http.url ?? "")?.[1];
      response.setHeader("content-type", "text/plain; charset=utf-8");
      if (code === undefined) return void response.writeHead(204).end();
      // Any local process or web page can send a code, so a wrong one does not end the wait.
      redeem(code).then(
        (granted) =>
          response.setHeader("content-type", "text/html").end(signedInPage, () => {
            resolve(granted);
          }),
        (error: unknown) => response.writeHead(400).end((failure = (error as Error).message)),
      );
    });
  });
  try {
    const { port } = server.address() as AddressInfo;
    const page = pageFor(port);
    printErr("If your browser is on another machine, run this again with --no-browser.\n");
    printErr(`Sign in with your browser. If it does not open, go to:\n  ${page}\n`);
    void openBrowser(page);
    return await token;
  } finally {
    clearTimeout(timer);
    server.close().closeAllConnections();
  }
}

async function post<Result>({ origin, ca }: Console, path: string, body: object): Promise<Result> {
  let response: OutboundResponse;
  try {
    response = await sendRequest(`${origin}/console/api/${path}`, {
      method: "POST",
      headers: { "content-type": "application/json", "x-holdfast-console": "user" },
      body: JSON.stringify(body),
      ca: ca === undefined ? undefined : [ca, systemCas()],
      signal: AbortSignal.timeout(timeoutMs),
      maxBytes: maxResponseBytes,
    });
    if (response.status === 404 || !response.body.startsWith("{")) {
      throw new Error("it is not served there");
    }
  } catch (error) {
    throw new CommandFailure(
      "console_unreachable",
      `Cannot reach the console at ${origin}: ${(error as Error).message}.`,
      "Give the console's address with --sso URL, and its CA with --ca-file.",
    );
  }
  const json = JSON.parse(response.body) as Result & { readonly message?: string };
  if (response.status === 200) return json;
  const message = json.message ?? `The console returned HTTP ${response.status}.`;
  throw new CommandFailure("sso_failed", message, "Run the command again.");
}
