// The team in the fixtures from 0.3.0 on: people of an identity provider, with grants and requests.
import { existsSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { HoldfastClient } from "../../src/client/client.ts";
import { ScriptedProvider } from "../support/scripted-provider.ts";
import { asJson, observeNodeFiles, runCli, verifyOffline } from "./observations.ts";

type Environment = Readonly<Record<string, string>>;

export interface Team {
  readonly environment: Environment;
  readonly provider: ScriptedProvider;
  readonly clientOf: (environment: Environment) => HoldfastClient;
}

/** The issuer is stored, so it has a port that no other test listens on. */
export const startProvider = (): Promise<ScriptedProvider> => ScriptedProvider.start(17_599);

/** By first name. The provider never says whether an address is verified. */
const groupsOf = {
  addressed: [],
  subject: [],
  member: ["developers"],
  approved: ["developers"],
  pending: ["developers"],
  breaker: ["on-call"],
  lead: ["leads"],
  "left-by-address": ["developers"],
  "left-by-subject": ["developers"],
} as const;

export type Member = keyof typeof groupsOf;

const secrets = ["own/key", "shop/dev/db", "shop/prod/db"];

/** Requests and temporary grants last for hours, so the node's clock is set back on demand. */
export class EarlierClock {
  readonly #flag: string;
  readonly #offsetMs: number;

  constructor(folder: string, time: number) {
    this.#flag = join(folder, "earlier");
    this.#offsetMs = Date.now() - time;
    rmSync(this.#flag, { force: true });
  }

  get environment(): Environment {
    const code = `import { existsSync } from "node:fs"; const { now } = Date;
      Date.now = () => now() - (existsSync(${JSON.stringify(this.#flag)}) ? ${this.#offsetMs} : 0);`;
    return { NODE_OPTIONS: `--import=data:text/javascript;base64,${btoa(code)}` };
  }

  readonly now = (): number => Date.now() - (existsSync(this.#flag) ? this.#offsetMs : 0);

  setBack(): void {
    writeFileSync(this.#flag, "");
  }
}

/** With the sign-in page's notice in place of a token if they are rejected. */
export async function signIn(team: Team, name: Member): Promise<HoldfastClient> {
  const token = { sub: `00u-${name}`, email: `${name}@example.com`, groups: groupsOf[name] };
  const HOLDFAST_TOKEN = await team.provider.signIn(team.environment, { token });
  return team.clientOf({ ...team.environment, HOLDFAST_TOKEN });
}

export async function readableBy(team: Team, name: Member): Promise<readonly string[]> {
  using client = await signIn(team, name);
  const values = await Promise.allSettled(
    secrets.map((secretId) => client.getSecretValue({ secretId })),
  );
  return values.flatMap((each) => (each.status === "fulfilled" ? (each.value.name ?? "") : []));
}

export async function observeTeam(team: Team): Promise<unknown> {
  using admin = team.clientOf(team.environment);
  const stored = {
    grants: await admin.listGrants({}),
    rules: await admin.listApprovalRules({}),
    requests: await admin.listAccessRequests({}),
    providers: await admin.listIdentityProviders({}),
  };
  const reads: Record<string, readonly string[]> = {};
  for (const name of Object.keys(groupsOf) as Member[]) reads[name] = await readableBy(team, name);
  return asJson({ ...stored, reads });
}

export async function observeTeamFiles(cli: string, home: string): Promise<unknown> {
  const archive = join(home, "archive");
  return {
    node: await observeNodeFiles(cli, home),
    archive: await verifyOffline(cli, archive),
    requests: await runCli(cli, ["audit", "search", archive, "--action", "RequestAccess"]),
  };
}
