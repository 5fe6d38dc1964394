// The people and the programs of month.slow.test.ts, and the check that follows each of its
// chapters.
import assert from "node:assert/strict";
import { isDeepStrictEqual } from "node:util";
import { after, before, it } from "mocha";
import type { Background } from "../cli/background.ts";
import { requireSops } from "../features/encryption/programs.ts";
import type { GitHubStandIn } from "../features/syncs/stand-ins/github.ts";
import { postgresServer } from "../support/postgres-server.ts";
import { ScriptedProvider } from "../support/scripted-provider.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { eventually } from "../support/waiting.ts";
import { Company, publicUrl, us, type Region, type Shell, type Variables } from "./company.ts";
import { Database } from "./company-database.ts";
import { checkService, credentials, fields, production, services } from "./company-services.ts";
import { hasReleasedCommit, releasedBuild } from "./released-build.ts";

/** Those who have a part. The other 25 are developers. */
const groups = {
  dana: ["developers"],
  lee: ["developers", "leads"],
  // Pat looks after the database, and leaves.
  pat: ["developers", "leads", "database"],
  otto: ["on-call"],
  ada: ["auditors"],
};

export let company: Company;
export let sso: ScriptedProvider;
export let github: ScriptedProvider;
export let database: Database;
export let admin: Shell, dana: Shell, lee: Shell, pat: Shell, otto: Shell, ada: Shell;

/** What the story has set up so far. From then on, each must work after every chapter. */
export const inUse: {
  shopServer?: Background;
  /** The token with which CI deploys the shop. */
  deployToken?: string;
  /** The content of `billing/settings.enc.yaml`. */
  settings?: string;
  /** What GitHub Actions gives the job that releases the shop, which has no stored secret. */
  releaseJob?: Variables;
  /** The shop's secrets at GitHub, which a sync keeps current. */
  copies?: GitHubStandIn;
} = {};

const resources: AsyncDisposable[] = [];
let sopsProgram: string;

/** Adds the hooks that create both regions on 0.5.0, and that end everything. */
export function setTheScene(): void {
  before(async function () {
    if (!(["0.5.0", "0.6.0", "0.7.0", "0.8.0", "0.9.0"] as const).every(hasReleasedCommit)) {
      console.warn("      not run: a release's commit is missing: git fetch --unshallow");
      this.skip();
    }
    sopsProgram = requireSops(this);
    database = new Database(kept(await postgresServer(this)));
    sso = kept(await ScriptedProvider.start());
    github = kept(await ScriptedProvider.start());
    const release = await releasedBuild("0.5.0");
    company = kept(new Company(kept(await temporaryFolder()).path, release));
    await company.createRegions();
    admin = company.withToken("admin", company.adminToken(us), "public");
    dana = company.shell("dana");
    lee = company.shell("lee");
    pat = company.shell("pat");
    otto = company.shell("otto");
    ada = company.shell("ada");
  });

  after(async () => {
    for (const resource of resources.toReversed()) await resource[Symbol.asyncDispose]();
  });
}

export function chapter(title: string, events: () => Promise<void>): void {
  it(title, async () => {
    await events();
    await checkProduction();
  });
}

export function kept<Resource extends AsyncDisposable>(resource: Resource): Resource {
  resources.push(resource);
  return resource;
}

export async function signInEveryone(): Promise<void> {
  for (const [person, own] of Object.entries(groups)) {
    await company.signIn(sso, person, own, `holdfast login ${publicUrl} --ca-file cas.pem`);
  }
  for (let index = 0; index < 25; index++) {
    const token = {
      sub: `id-${index}`,
      email: `dev${index}@example.com`,
      email_verified: true,
      groups: ["developers"],
    };
    assert.match(await sso.signIn(company.addressOf("public"), { token }), /^hf/);
  }
}

export async function signInAgain(...people: readonly (keyof typeof groups)[]): Promise<void> {
  for (const person of people) {
    await company.signIn(sso, person, groups[person], "holdfast login --sso");
  }
}

export async function propose(change: string, person = dana): Promise<string> {
  const printed = await person(`cd shop; holdfast ${change} --propose --reason Release --yes`);
  return /proposal approve (\S+)/.exec(printed)?.[1] ?? assert.fail(printed);
}

export async function tokenFrom(person: Shell, command: string): Promise<string> {
  return fields(await person(`holdfast ${command} -o json 2>/dev/null`))["Token"] ?? assert.fail();
}

/** Returns a line of shell that runs sops against one place, and never against AWS. */
export function sops(words: string, place: Region | "public" = "public"): string {
  const { AWS_ENDPOINT_URL_SECRETS_MANAGER: url, HOLDFAST_CA_FILE } = company.addressOf(place);
  const variables: Variables = {
    AWS_ENDPOINT_URL: url,
    AWS_ENDPOINT_URL_KMS: url,
    AWS_ENDPOINT_URL_STS: url,
    AWS_CA_BUNDLE: HOLDFAST_CA_FILE,
    AWS_REGION: us,
    SOPS_DISABLE_VERSION_CHECK: "1",
  };
  const assignments = Object.entries(variables).map(([name, value]) => `${name}='${value}'`);
  return `${assignments.join(" ")} '${sopsProgram}' ${words}`;
}

export async function checkProduction(): Promise<void> {
  await Promise.all(
    company
      .runningRegions()
      .flatMap((region) => [
        ...services.map((each) => checkService(company, each, region)),
        checkDeployment(region),
        checkSettings(region),
      ]),
  );
  await database.logIn(production.shop["DATABASE_URL"] ?? "");
  await checkCopies();
  const { shopServer } = inUse;
  if (shopServer === undefined) return;
  const serving = `Serving with ${production.shop["DATABASE_URL"]} ${production.shop["PORT"]}.`;
  await eventually(
    () => shopServer.stdout.match(/^Serving.*/gm)?.at(-1) === serving,
    () => shopServer.stdout,
  );
}

async function checkDeployment(region: Region): Promise<void> {
  const { deployToken: HOLDFAST_TOKEN, releaseJob } = inUse;
  const expected = `${production.shop["PORT"]}\n${production.shared["SENTRY_KEY"]}\n`;
  for (const variables of [HOLDFAST_TOKEN && { HOLDFAST_TOKEN }, releaseJob]) {
    if (!variables) continue;
    const pipeline = company.shell("deploy", { ...company.addressOf(region), ...variables });
    await untilItPrints(expected, () =>
      pipeline("holdfast run -e shop/prod/ --no-mask -- printenv PORT SENTRY_KEY 2>/dev/null"),
    );
  }
}

async function checkCopies(): Promise<void> {
  const { copies } = inUse;
  if (copies === undefined) return;
  const expected = { NPM_TOKEN: "foreign", ...production.shared, ...production.shop };
  const found = () => Object.fromEntries(copies.values());
  await eventually(
    () => isDeepStrictEqual(found(), expected),
    () => JSON.stringify({ found: found(), expected }),
  );
}

async function checkSettings(region: Region): Promise<void> {
  if (inUse.settings === undefined) return;
  const billing = company.shell("billing", credentials.get("billing"));
  await untilItPrints(inUse.settings, () =>
    billing(sops("decrypt billing/settings.enc.yaml", region)),
  );
}

/** Replication is asynchronous, so a standby may need more than one attempt. */
async function untilItPrints(expected: string, command: () => Promise<string>): Promise<void> {
  let printed = "";
  await eventually(
    async () => (printed = await command().catch(String)) === expected,
    () => printed,
  );
}
