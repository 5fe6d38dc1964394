// Builds a random application with everything that can belong to one, and retires it. Nobody but
// the holders of wider grants may then read a new application of that name. A twin is retired with
// interruptions, and must end in the same state.
import assert from "node:assert/strict";
import { HoldfastClient, optionsFromEnvironment } from "../../../src/client/client.ts";
import { pagesOf } from "../../../src/contract/pages.ts";
import type { StateKind } from "../../../src/contract/stored-state.ts";
import {
  planRetirement,
  retire,
  type Send,
} from "../../../src/features/retirement/shared/retire.ts";
import type { DevNode } from "../../cli/dev-node.ts";
import { Workspace } from "../../cli/environment/workspace.ts";
import { Chance } from "../../fuzz/chance.ts";
import { storeAll } from "../../support/defined-environment.ts";
import { serveAllowed } from "../syncs/stand-ins/allowed.ts";
import { VercelStandIn } from "../syncs/stand-ins/vercel.ts";

const stages = ["dev/", "prod/", "previews/7/"];

class Application {
  readonly folder: string;
  readonly outside: string;
  readonly space: Workspace;
  readonly admin: HoldfastClient;
  readonly chance: Chance;
  /** These callers had access, and must have none to a new application. */
  readonly former: HoldfastClient[] = [];
  /** Each is something that only an administrator can remove, with the way to do so. */
  readonly forAdministrator: (() => Promise<unknown>)[] = [];
  readonly destinations: AsyncDisposable[] = [];
  /** The users as which its syncs read. */
  readonly syncUsers: string[] = [];
  lead!: Workspace;
  leadClient!: HoldfastClient;
  readonly #node: DevNode;
  #serial = 0;

  constructor(node: DevNode, seed: number) {
    this.#node = node;
    this.admin = node.client;
    this.space = new Workspace(node);
    this.folder = `${this.space.app}/`;
    this.outside = `${this.space.app}-shared/`;
    this.chance = new Chance(seed, 0);
  }

  connect(token: string | undefined): HoldfastClient {
    const variables = { ...this.#node.environment, HOLDFAST_TOKEN: token };
    return new HoldfastClient(optionsFromEnvironment(variables));
  }

  async person(): Promise<{ principal: string; client: HoldfastClient; token: string }> {
    const principal = `user/${this.space.app}-${(this.#serial += 1)}`;
    await this.admin.createPrincipal({ principal });
    const token = String((await this.admin.createToken({ principal })).token);
    const client = this.connect(token);
    this.former.push(client);
    return { principal, client, token };
  }

  someFolder(): string {
    return this.folder + this.chance.pick(["", "previews/", ...stages]);
  }

  /** Runs the work once or twice, so that every seed has every kind of thing. */
  async some(work: (index: number) => Promise<unknown>): Promise<void> {
    await work(0);
    if (this.chance.once(2)) await work(1);
  }

  async build(): Promise<void> {
    const { principal, client, token } = await this.person();
    const group = `group/${this.space.app}`;
    await this.admin.createGroup({ group });
    await this.admin.addToGroup({ principal, group });
    for (const holder of this.chance.pick([[principal], [group], [principal, group]])) {
      await this.admin.putGrant({ holder, level: "own", prefix: this.folder });
    }
    await this.admin.putGrant({ holder: principal, level: "read", prefix: this.outside });
    this.lead = new Workspace(this.#node, this.space.root, token);
    this.leadClient = client;
    for (const build of Object.values(builders)) if (typeof build !== "string") await build(this);
  }

  async close(): Promise<void> {
    for (const client of this.former) client.close();
    for (const destination of this.destinations) await destination[Symbol.asyncDispose]();
  }

  /** Returns all that an administrator can list of the application, without its name. */
  async describe(): Promise<unknown> {
    const { admin, folder: prefix } = this;
    const inside = (text: string | undefined) => text?.includes(prefix) === true;
    const grants: string[] = [];
    for await (const page of pagesOf((nextToken) => admin.listGrants({ nextToken }))) {
      const own = page.grants.filter((each) => inside(each.prefix) || inside(each.holder));
      grants.push(...own.map((each) => `${each.level} ${each.prefix} ${each.holder}`));
    }
    const { secretList } = await admin.listSecrets({
      filters: [{ key: "name", values: [prefix] }],
    });
    const { rules } = await admin.listApprovalRules({ prefix });
    const { requests } = await admin.listAccessRequests({ state: "pending" });
    const { webhooks } = await admin.listWebhooks();
    const syncUsers = await Promise.allSettled(
      this.syncUsers.map((principal) => admin.describePrincipal({ principal })),
    );
    const all = {
      grants: grants.filter((each) => !each.includes("user/service-token")).sort(),
      secrets: secretList.map(({ name }) => name).sort(),
      rules: rules.filter((each) => inside(each.prefix)).map((each) => JSON.stringify(each)),
      requests: requests.filter((each) => inside(each.prefix)).length,
      tokens: (await admin.listServiceTokens({ prefix })).serviceTokens.length,
      webhooks: webhooks.filter((each) => each.secretPrefixes.some(inside)).length,
      proposals: (await admin.listProposals({ prefix })).proposals.length,
      syncs: (await admin.listSyncs({ prefix })).syncs.length,
      syncUsers: syncUsers.filter(({ status }) => status === "fulfilled").length,
    };
    return JSON.parse(JSON.stringify(all).replaceAll(this.space.app, "APP"));
  }
}

const nothing = {
  grants: [],
  secrets: [],
  rules: [],
  requests: 0,
  tokens: 0,
  webhooks: 0,
  proposals: 0,
  syncs: 0,
  syncUsers: 0,
};

/** For each kind of stored state: how an application gets some, or why this test gives it none. */
export const builders: Record<StateKind, string | ((app: Application) => Promise<void>)> = {
  async secrets(app) {
    const { admin, folder, outside, chance } = app;
    await storeAll(admin, {
      [`${outside}MAIL`]: "mail",
      [`${folder}LOOSE`]: "loose",
      [`${folder}dev/KEY`]: "dev",
      [`${folder}prod/KEY`]: "prod",
      [`${folder}prod/OLD`]: "old",
      [`${folder}prod/URL`]: "pg://{{holdfast:./KEY}}",
      [`${folder}dev/.environment`]: {},
      [`${folder}prod/.environment`]: { include: [outside] },
      [`${folder}previews/7/.environment`]: { include: [`${folder}dev/`] },
    });
    if (chance.once(2)) {
      const { principal } = await app.person();
      const arn = (await admin.describePrincipal({ principal })).principal?.arn;
      const secretId = `${folder}dev/KEY`;
      const Statement = [
        { Effect: "Allow", Principal: { AWS: arn }, Action: "secretsmanager:*", Resource: "*" },
      ];
      const resourcePolicy = JSON.stringify({ Version: "2012-10-17", Statement });
      await admin.putResourcePolicy({ secretId, resourcePolicy });
      app.forAdministrator.push(() => admin.deleteResourcePolicy({ secretId }));
    }
  },
  async deletions({ admin, folder }) {
    await admin.deleteSecret({ secretId: `${folder}prod/OLD` });
  },
  async identities(app) {
    const { admin, chance } = app;
    await app.some(async (index) => {
      const request = { prefix: app.someFolder(), name: `deploy${index}` };
      app.former.push(app.connect((await app.leadClient.createServiceToken(request)).token));
    });
    if (chance.once(2)) return;
    const { principal } = await app.person();
    const Resource = `arn:aws:secretsmanager:*:*:secret:${app.someFolder()}*`;
    const Statement = [{ Effect: "Allow", Action: "secretsmanager:GetSecretValue", Resource }];
    const policyDocument = JSON.stringify({ Version: "2012-10-17", Statement });
    await admin.putPolicy({ holder: principal, policyName: "reads", policyDocument });
    app.forAdministrator.push(() => admin.deletePolicy({ holder: principal, policyName: "reads" }));
  },
  async grants(app) {
    const { admin, folder, outside, chance } = app;
    await app.some(async () => {
      const { principal: holder } = await app.person();
      const level = chance.pick(["list", "read", "write", "manage", "own"]);
      await admin.putGrant({ holder, level, prefix: app.someFolder() });
      await admin.putGrant({ holder, level: "read", prefix: `${folder}prod/KEY` });
    });
    await admin.putGrant({ holder: `readers/${folder}prod/`, level: "read", prefix: outside });
    const neighbour = await app.person();
    const other = `${app.space.app}-other/`;
    await admin.putGrant({ holder: neighbour.principal, level: "read", prefix: other });
    await admin.putGrant({ holder: `readers/${other}`, level: "read", prefix: `${folder}dev/` });
    const [approver, requester] = [await app.person(), await app.person()];
    const terms = { prefix: `${folder}prod/`, level: "read" };
    await admin.putApprovalRule({
      ...terms,
      approvers: [approver.principal],
      requesters: ["*"],
      breakGlass: [requester.principal],
    });
    const request = { ...terms, durationSeconds: 3_000, reason: "A test" };
    const { request: made } = await requester.client.requestAccess(request);
    if (chance.once(2)) await approver.client.approveAccessRequest({ id: String(made?.id) });
    await requester.client.requestAccess({ ...request, breakGlass: true });
  },
  breakGlass: "The requester of `grants` breaks the glass.",
  async proposals(app) {
    const { client, principal: holder } = await app.person();
    const folder = `${app.folder}dev/`;
    await app.admin.putGrant({ holder, level: "list", prefix: folder });
    await app.some((index) => {
      const versions = [{ secretString: "proposed" }];
      const changes = [{ name: `${folder}NEW${index}`, action: "create", versions }];
      return (index === 0 ? client : app.leadClient).createProposal({
        folder,
        changes,
        reason: "A",
      });
    });
  },
  async webhooks(app) {
    await app.some((index) =>
      app.leadClient.createWebhook({
        name: `hook${index}`,
        url: "https://127.0.0.1:9/",
        eventTypes: ["rotation.failed"],
        secretPrefixes: [app.someFolder()],
      }),
    );
    if (app.chance.once(2)) {
      const name = `${app.folder}prod/`;
      await app.admin.setEnvironmentProtection({ name, isProtected: true });
    }
  },
  async syncs(app) {
    const standIn = new VercelStandIn();
    const served = await serveAllowed(standIn, app.admin);
    app.destinations.push(served);
    await app.some(async (index) => {
      const { sync } = await app.leadClient.createSync({
        prefix: app.folder + app.chance.pick(stages),
        name: `web${index}`,
        destination: `vercel:acme/shop${index}/production`,
        url: served.url,
        credential: standIn.credential,
      });
      const principal = String(sync?.principal);
      await app.admin.describePrincipal({ principal });
      app.syncUsers.push(principal);
    });
  },
  webhookStates: "It ends with its webhook. For a standby's own webhook, see regions.test.ts.",
  syncStates: "It ends with its sync.",
  rules: "It needs a second region. See regions.test.ts.",
  leases: "It needs a database. See leased.slow.test.ts.",
  batches: "It ends with its secrets.",
  history: "It ends with its secrets.",
  people: "It names no folder.",
  sessions: "It names no folder.",
  keys: "It names no folder.",
  applicationKeys: "It names no folder.",
  services: "It names no folder.",
  orphans: "Only an operator can read or adopt one.",
  followUps: "It opens nothing.",
  settings: "It names no folder.",
  backups: "It names no folder.",
  signIns: "It names no folder.",
  usage: "It opens nothing.",
  keyMaterial: "It names no folder.",
  cluster: "It names no folder.",
};

class Stopped extends Error {}

/** Stops after one more write each time. That write takes effect, and its response is lost. */
async function retireInSteps(app: Application): Promise<number> {
  const client = app.leadClient as unknown as Record<string, (request: object) => Promise<never>>;
  const send: Send = async (operation, request) => {
    const method = operation.charAt(0).toLowerCase() + operation.slice(1);
    const response = await (client[method] ?? assert.fail(method)).call(client, request);
    if (operation !== "PlanRetirement") throw new Stopped();
    return response;
  };
  for (let stops = 0; stops < 100; stops += 1) {
    try {
      const plan = await planRetirement(send, { folder: app.folder });
      await retire(send, plan);
      return stops;
    } catch (error) {
      // The last write ends the lead's own grant.
      if ((error as { code?: string }).code === "access_denied") return stops;
      if (!(error instanceof Stopped)) throw error;
    }
  }
  return assert.fail("The retirement does not end.");
}

async function retireAsLead(app: Application): Promise<string> {
  const { exitCode, output } = await app.lead.here("retire APP --yes --override-protection");
  assert.equal(exitCode, app.forAdministrator.length > 0 ? 1 : 0, output);
  return output;
}

async function checkNewApplication(app: Application, wider: HoldfastClient): Promise<void> {
  await app.space.typed("retire APP --purge --yes");
  for (const stage of stages) {
    await app.space.typed(`env create APP/${stage} --yes`);
    await app.space.typed(`set -e APP/${stage} KEY=new --yes`);
  }
  for (const secretId of stages.map((each) => `${app.folder}${each}KEY`)) {
    assert.equal((await wider.getSecretValue({ secretId })).secretString, "new");
    for (const [at, client] of app.former.entries()) {
      const codes = /^(?:access_denied|unrecognized_client)$/;
      await assert.rejects(client.getSecretValue({ secretId }), { code: codes }, `Caller ${at}`);
    }
  }
}

/** Follows the printed commands, as an administrator would. */
async function checkUndo(app: Application, output: string, before: unknown): Promise<void> {
  for (const [, line = ""] of output.matchAll(/^ {2}holdfast (.*)$/gm)) {
    const words = line.split(" ").map((word) => word.replace(/^'(.*)'$/, "$1"));
    await app.space.typed([...words, ...(words[0] === "restore" ? ["--yes"] : [])].join(" "));
  }
  const lasting = (state: unknown) => {
    const { grants, secrets, rules } = state as typeof nothing;
    // A grant that came from an access request needs a new request.
    const given = (grants as string[]).filter((each) => !each.startsWith("read APP/prod/ user"));
    return { grants: given, secrets, rules };
  };
  assert.deepEqual(lasting(await app.describe()), lasting(before));
}

/** Retires one random application without a twin, which costs less than half. */
export async function retireRandomApplication(node: DevNode, seed: number): Promise<void> {
  const app = new Application(node, seed);
  try {
    await app.build();
    for (const remove of app.forAdministrator.splice(0)) await remove();
    await retireAsLead(app);
    assert.deepEqual(await app.describe(), nothing);
    const secretId = `${app.folder}prod/NEW`;
    await storeAll(app.admin, { [secretId]: "new" });
    for (const client of app.former) await assert.rejects(client.getSecretValue({ secretId }));
  } finally {
    await app.close();
  }
}

/** Returns the number of steps at which the twin was stopped. */
export async function playRetirement(node: DevNode, seed: number): Promise<number> {
  const [whole, stopped] = [new Application(node, seed), new Application(node, seed)];
  const auditor = await whole.person();
  whole.former.pop();
  await stopped.person();
  await node.client.putGrant({ holder: auditor.principal, level: "read", prefix: "*" });
  try {
    for (const each of [whole, stopped]) await each.build();
    const before = await whole.describe();

    let output = await retireAsLead(whole);
    const stops = await retireInSteps(stopped);
    assert.deepEqual(await stopped.describe(), await whole.describe());

    for (const app of whole.forAdministrator.length > 0 ? [whole, stopped] : []) {
      for (const remove of app.forAdministrator.splice(0)) await remove();
      const rest = await retireAsLead(app);
      if (app === whole) output += rest;
    }
    assert.deepEqual(await whole.describe(), nothing);
    await checkNewApplication(stopped, auditor.client);
    await checkUndo(whole, output, before);
    return stops;
  } catch (error) {
    throw new Error(`Seed ${seed}`, { cause: error });
  } finally {
    auditor.client.close();
    for (const app of [whole, stopped]) await app.close();
  }
}
