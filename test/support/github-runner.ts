// Stands in for the parts of GitHub Actions that a job's commands meet: the service that issues the
// job's token, and the runner's reading of a step's output and of the file GITHUB_ENV.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import type { ScriptedProvider } from "./scripted-provider.ts";

const bearer = "bearer-of-this-job";

export class TokenService implements AsyncDisposable {
  /** The query of each request. */
  readonly requests: string[] = [];
  claims: Record<string, unknown> = {};
  /** Each of these responds to one request, in place of the service. */
  readonly faults: ((response: ServerResponse) => void)[] = [];
  readonly #issuer: ScriptedProvider;
  readonly #server = createServer((request, response) => {
    const { search, searchParams } = new URL(request.url ?? "", "http://127.0.0.1");
    this.requests.push(search);
    const fault = this.faults.shift();
    if (fault !== undefined) fault(response);
    else if (request.headers.authorization !== `Bearer ${bearer}`) response.writeHead(401).end();
    else {
      void this.#issuer.jwt({ aud: searchParams.get("audience"), ...this.claims }).then((value) => {
        response.end(JSON.stringify({ value }));
      });
    }
  });

  private constructor(issuer: ScriptedProvider) {
    this.#issuer = issuer;
  }

  static async start(issuer: ScriptedProvider): Promise<TokenService> {
    const service = new TokenService(issuer);
    await once(service.#server.listen(0, "127.0.0.1"), "listening");
    return service;
  }

  /** What a job with the permission `id-token: write` gets. */
  get variables() {
    const { port } = this.#server.address() as AddressInfo;
    return {
      ACTIONS_ID_TOKEN_REQUEST_URL: `http://127.0.0.1:${port}/token?api-version=2.0`,
      ACTIONS_ID_TOKEN_REQUEST_TOKEN: bearer,
    };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#server.close().closeAllConnections();
    await once(this.#server, "close");
  }
}

/** Values that try to leave their block or their command, or that a careless writer would alter. */
export const hostileValues: Readonly<Record<string, string>> = {
  ASSIGNS: "first-line\nINJECTED=yes\nOTHER<<EOF\nin-a-block\nEOF",
  COMMANDS: "before-commands\n::set-env name=INJECTED::yes\n  ::stop-commands::token",
  CR: "before-return\r::error::after-return\r\nINJECTED=yes\r",
  DELIMITERS: "EOF\nEND\nholdfast-\nghadelimiter_\nINJECTED=yes",
  EDGES: "\n  padded-with-spaces  \n\n",
  ESCAPES: "100%0A::error::%0D%25 percent",
  OLD_FORM: "text ##[set-env name=INJECTED;]yes",
  QUOTING: "$(touch injected) `id` '\" \\ ${{ github.token }}",
  SHORT: "q7",
  UNICODE: "pässword\u2028\u0085\u001b[2J\u{1f511}",
};

/** On Linux, only a line feed ends a line. The first of `=` and `<<` decides a line's form. */
export function readEnvFile(text: string): Record<string, string> {
  const variables: Record<string, string> = {};
  const lines = text.split("\n");
  for (let line = lines.shift(); line !== undefined; line = lines.shift()) {
    if (line === "") continue;
    const [, name = "", form, rest = ""] = /^(.+?)(=|<<)(.*)$/s.exec(line) ?? assert.fail(line);
    if (form === "=") variables[name] = rest;
    else {
      assert.ok(lines.includes(rest), `the delimiter of ${name} is missing`);
      variables[name] = lines
        .splice(0, lines.indexOf(rest) + 1)
        .slice(0, -1)
        .join("\n");
    }
  }
  return variables;
}

/** The log of a job, which hides what earlier lines have masked. */
export class JobLog {
  readonly masks = new Set<string>();
  /** Every workflow command other than `add-mask`. */
  readonly commands: string[] = [];
  text = "";

  /** A carriage return ends a line of output too. `##[name]` counts anywhere in a line. */
  read(output: string): this {
    for (const line of output.split(/\r\n|\r|\n/).filter(Boolean)) {
      const [, name, argument = ""] =
        /^\s*::([\w-]+).*?::(.*)$/s.exec(line) ?? /##\[([\w-]+).*?\](.*)$/s.exec(line) ?? [];
      if (name === undefined) this.text += `${this.hide(line)}\n`;
      else if (name !== "add-mask") this.commands.push(line);
      else {
        const mask = argument
          .replaceAll("%0D", "\r")
          .replaceAll("%0A", "\n")
          .replaceAll("%25", "%");
        // The runner also masks each line of a mask (actions/runner, AddMaskCommandExtension).
        const lines = mask.split(/[\r\n]/).map((each) => each.trim());
        for (const each of [mask, ...lines].filter(Boolean)) this.masks.add(each);
      }
    }
    return this;
  }

  hide(text: string): string {
    const longestFirst = [...this.masks].sort((one, other) => other.length - one.length);
    return longestFirst.reduce((rest, mask) => rest.replaceAll(mask, "***"), text);
  }
}
