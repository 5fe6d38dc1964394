// A whole node with the leased secret `app/db`, driven through the command line.
import assert from "node:assert/strict";
import type { HoldfastClient } from "../../../src/client/client.ts";
import { startDevNode, type DevNode } from "../../cli/dev-node.ts";
import { runHoldfast } from "../../cli/run-holdfast.ts";
import type { LeasedLogin } from "./leased-region.ts";

export interface Commands {
  /** Runs a command that must end with this code, and returns both of its outputs. */
  says(exitCode: number, line: string): Promise<string>;
  /** The caller's login. */
  login(secretId?: string): Promise<LeasedLogin>;
}

export interface LeasingNode extends DevNode, Commands {
  /** Creates a user. */
  holder(name: string): Promise<Commands & { readonly token: string }>;
}

export function commandsIn(environment: Readonly<Record<string, string>>): Commands {
  const run = async (exitCode: number, line: string) => {
    const result = await runHoldfast(line.split(" "), { environment });
    assert.equal(result.exitCode, exitCode, `${line}: ${result.stdout}${result.stderr}`);
    return result;
  };
  return {
    says: (...args) => run(...args).then(({ stdout, stderr }) => stdout + stderr),
    async login(secretId = "app/db") {
      const { stdout } = await run(0, `secret get ${secretId} --value-only`);
      return JSON.parse(stdout) as LeasedLogin;
    },
  };
}

export async function leasingNode(options?: Parameters<typeof startDevNode>[0]) {
  const node = await startDevNode(options);
  const { client, environment } = node;
  const holder: LeasingNode["holder"] = async (name) => {
    const principal = `user/${name}`;
    await client.createPrincipal({ principal });
    const { token = "" } = await client.createToken({ principal });
    return { token, ...commandsIn({ ...environment, HOLDFAST_TOKEN: token }) };
  };
  return { ...node, ...commandsIn(environment), holder } satisfies LeasingNode;
}

export async function storeSuperuser(client: HoldfastClient, name: string, fields: object) {
  await client.createSecret({ name, secretString: JSON.stringify(fields) });
}
