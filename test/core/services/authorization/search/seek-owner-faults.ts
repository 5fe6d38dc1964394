// Generated calls of owners, managers and service tokens. Each call must be allowed exactly if the
// model allows it, and afterwards everyone must have exactly the rights that the model gives them.
import assert from "node:assert/strict";
import type { Principal } from "../../../../../src/core/access/principal.ts";
import { Chance } from "../../../../fuzz/chance.ts";
import { policyText } from "../../../access/example-policy.ts";
import { announceOn } from "../../announced-members.ts";
import { administrator, token } from "../../service-node.ts";
import { folders, OwnerModel, secrets, type Grant, type User } from "./owner-model.ts";
import { allowAll, iam } from "./random-policies.ts";
import type { Order } from "./random-region.ts";
import { callText, emptyRegion, isDenied, trusting } from "./region.ts";
import type { Call, Fields, Region } from "./region.ts";
import { arnsIn } from "./team-world.ts";
import { describePlatform, JobEntrance } from "../../../../features/grants/platform.ts";

const stepsInWorld = 60;
const tickSeconds = 1_000;
const people = ["user/ann", "user/bob", "user/denied", "user/by-policy"];
const holders = [...people, "group/leads"];
const probes = [
  ["list", "secretsmanager:DescribeSecret"],
  ["read", "secretsmanager:GetSecretValue"],
  ["write", "secretsmanager:PutSecretValue"],
  ["manage", "secretsmanager:ReplicateSecretToRegions"],
] as const;
const rights = secrets.flatMap((resource) =>
  probes.map(([level, action]) => ({ level, action, resource })),
);
const denyReading = (secret: string) => ({
  Effect: "Deny",
  Action: "secretsmanager:GetSecretValue",
  Resource: arnsIn(secret),
});

type Actor = User & { caller: Principal };
type ServiceToken = Actor & { readonly name: string; readonly grant: Grant; readonly kind: string };

/** Returns how often each verdict of the model was reached. */
export async function seekOwnerFaults({ seed, cases }: Order) {
  const counts: Record<string, number> = {};
  for (let world = 0; world * stepsInWorld < cases; world += 1) {
    const play = new Play(await emptyRegion(() => undefined), new Chance(seed, world), counts);
    try {
      await play.begin();
      for (let step = 0; step < stepsInWorld; step += 1) await play.step(`n${step}`);
    } catch (error) {
      throw play.region.failure(`Seed ${seed}, world ${world}: ${String(error)}`);
    }
  }
  return counts;
}

class Play {
  readonly region: Region;
  readonly #chance: Chance;
  readonly #counts: Record<string, number>;
  readonly #model = new OwnerModel();
  readonly #people: Actor[] = [];
  readonly #tokens = new Set<ServiceToken>();
  /** The prefixes of each webhook, by its name. */
  readonly #webhooks = new Map<string, readonly string[]>();
  #questions = 0;

  constructor(region: Region, chance: Chance, counts: Record<string, number>) {
    this.region = region;
    this.#chance = chance;
    this.#counts = counts;
  }

  async begin(): Promise<void> {
    const { region } = this;
    await announceOn(region.node);
    await region.must("PutIdentityProvider", { ...describePlatform("ci"), forOwners: true });
    for (const name of secrets) {
      await region.must("CreateSecret", { name, secretString: name, clientRequestToken: token(1) });
    }
    for (const group of ["group/leads", "group/all"]) await region.must("CreateGroup", { group });
    await region.putPolicy("group/all", [allowAll]);
    await region.putPolicy("role/own", [allowAll]);
    for (const who of people) {
      await region.must("CreatePrincipal", { principal: who });
      const groups = this.#chance.once(3) ? ["group/leads"] : [];
      for (const group of groups) await region.must("AddToGroup", { principal: who, group });
      const denied =
        who === "user/denied" ? this.#chance.pick(["shop/prod/db", "lib/db"]) : undefined;
      if (denied) await region.putPolicy(who, [denyReading(denied)]);
      this.#people.push({ who, groups, denied, caller: await region.tokenOf(who) });
    }
    // The permission for these actions does not make an owner.
    const Action = [
      "holdfast:CreateServiceToken",
      "holdfast:RenewServiceToken",
      "holdfast:*Webhook",
    ];
    await region.putPolicy("user/by-policy", [{ ...allowAll, Action, Resource: arnsIn("") }]);
    const rule = { level: "read", approvers: ["group/all"], requesters: ["*", "group/all"] };
    await region.must("PutApprovalRule", { prefix: "shop/", ...rule });
    for (const holder of [...holders, ...holders]) await this.#appoint(this.#drawGrant(holder));
    // A Deny is tested most by someone who could otherwise create every token.
    await this.#appoint({ holder: "user/denied", level: "own", prefix: "shop/", until: Infinity });
    await this.#share();
  }

  async step(name: string): Promise<void> {
    const chance = this.#chance;
    const tokens = [...this.#tokens];
    const some = tokens.length > 0 ? chance.pick(tokens) : undefined;
    const by = some !== undefined && chance.once(8) ? some : chance.pick(this.#people);
    await chance.pick<() => Promise<void> | undefined>([
      () => this.#give(by, this.#drawGrant(chance.pick(holders))),
      () => this.#replace(by),
      () => this.#revoke(by),
      () => this.#createToken(by, name),
      () => this.#createToken(by, name),
      () => some && this.#renewToken(by, some),
      () => some && this.#renewToken(by, some),
      () => some && this.#revokeToken(by, some),
      () => some && this.#widen(some),
      () => some && this.#widen(some),
      () => this.#createWebhook(by, name),
      () => this.#deleteWebhook(by),
      () => this.#compareLists(chance.pick(this.#people)),
      () => (chance.once(2) ? this.#share() : this.#tick()),
    ])();
    for (const person of this.#people) await this.#compareRights("person", person);
    for (const each of this.#tokens) await this.#compareRights("token", each);
    await this.#ask(by);
  }

  /** Questions change nothing, so they go round in turn, and leave the random draws alone. */
  async #ask(by: Actor): Promise<void> {
    const turn = (this.#questions += 1);
    const about = this.#people[turn % this.#people.length] ?? assert.fail();
    const resource = folders[Math.floor(turn / 3) % folders.length] ?? assert.fail();
    const action = (["list", "read", "write", "manage", "own"] as const)[turn % 5] ?? assert.fail();
    const isOwner = this.#model.owning(by, [resource]) === "yes";
    const verdict = about === by ? "yes: themselves" : isOwner ? "yes: owner" : "no";
    const request = { principal: about.who, action, resource };
    const response = await this.#attempt(by, { name: "TestAccess", request }, verdict);
    if (response !== undefined) {
      const has = this.#model.access({ ...about, denied: undefined }, action, resource);
      assert.equal(response["allowed"], has.startsWith("yes"), JSON.stringify([request, response]));
      const named = String(response["reasons"]).match(/(?:shop|lib)\/[\w/]*/g) ?? [];
      const mayKnow = (folder: string) =>
        folder === resource || this.#model.owning(by, [folder]) !== "no";
      assert.ok(about === by || named.every(mayKnow), String(response["reasons"]));
    }
    const simulation = { ...request, action: "secretsmanager:GetSecretValue" };
    await this.#attempt(by, { name: "TestAccess", request: simulation }, "no");
    if (about !== by) {
      await this.#attempt(by, { name: "EndSessions", request: { principal: about.who } }, "no");
    }
  }

  #drawGrant(holder: string): Grant {
    const chance = this.#chance;
    const level = chance.pick(["read", "write", "manage", "manage", "own", "own", "own"] as const);
    // A temporary grant ends between two ticks.
    const until = chance.once(3) ? this.#model.now + 1.5 * tickSeconds : Infinity;
    return { holder, level, until, prefix: chance.pick(["shop/", ...folders]) };
  }

  #requestFor({ until, ...grant }: Grant): Fields {
    return { ...grant, durationSeconds: until === Infinity ? undefined : until - this.#model.now };
  }

  async #appoint(grant: Grant): Promise<void> {
    await this.region.must("PutGrant", this.#requestFor(grant));
    this.#model.put(grant);
  }

  #share(): Promise<void> {
    const holder = `readers/${this.#chance.pick(folders.slice(0, -1))}`;
    const level = this.#chance.pick(["list", "read", "read"] as const);
    return this.#appoint({ holder, level, prefix: "lib/", until: Infinity });
  }

  #tick(): Promise<void> {
    const model = this.#model;
    this.region.node.clock.advance(tickSeconds * 1_000);
    model.now += tickSeconds;
    model.remove(model.grants.filter(({ until }) => until < model.now));
    return Promise.resolve();
  }

  async #give(by: Actor, grant: Grant): Promise<void> {
    const call = { name: "PutGrant", request: this.#requestFor(grant) } as const;
    if (await this.#attempt(by, call, this.#model.giving(by, grant))) this.#model.put(grant);
  }

  #pickGrant(): Grant | undefined {
    const grants = this.#model.grants.filter(({ holder }) => holders.includes(holder));
    return grants.length > 0 ? this.#chance.pick(grants) : undefined;
  }

  async #replace(by: Actor): Promise<void> {
    const earlier = this.#pickGrant();
    if (earlier !== undefined) await this.#give(by, { ...earlier, level: "list" });
  }

  async #revoke(by: Actor): Promise<void> {
    const grant = this.#pickGrant();
    if (grant === undefined) return;
    const { holder, prefix } = grant;
    const call = { name: "DeleteGrant", request: { holder, prefix } } as const;
    if (!(await this.#attempt(by, call, this.#model.revoking(by, grant)))) return;
    this.#model.remove(this.#model.grantsOn(holder, prefix));
  }

  async #createToken(by: Actor, name: string): Promise<void> {
    const prefix = this.#chance.pick(folders);
    const level = this.#chance.pick(["list", "read", "read", "write"] as const);
    const kind = this.#chance.pick(["token", "access-key", "trust"]);
    const wanted = { holder: "", prefix, level, until: Infinity };
    const trust = kind === "trust" && { provider: "ci", subject: name };
    const request = { prefix, name, level, kind, ...trust };
    const call = { name: "CreateServiceToken", request } as const;
    const response = await this.#attempt(by, call, this.#model.issuing(by, wanted));
    if (response === undefined) return;
    const who = String((response["serviceToken"] as Fields)["principal"]);
    const grant = { ...wanted, holder: who };
    this.#model.put(grant);
    const caller = await this.#receive(by, response);
    this.#tokens.add({ who, groups: [], name, grant, kind, caller });
  }

  async #renewToken(by: Actor, renewed: ServiceToken): Promise<void> {
    const request = { prefix: renewed.grant.prefix, name: renewed.name, overlapSeconds: 0 };
    const verdict = this.#model.issuing(by, renewed.grant);
    const call = { name: "RenewServiceToken", request } as const;
    if (renewed.kind === "trust" && verdict === "yes") {
      const { refusal } = await this.region.call(by.caller, call);
      assert.equal(refusal?.code, "service_token_without_credential");
      return;
    }
    const response = await this.#attempt(by, call, verdict);
    if (response !== undefined) renewed.caller = await this.#receive(by, response);
  }

  /** Signs in with a new credential, which must allow nothing that its receiver may not do. */
  async #receive(by: Actor, response: Fields): Promise<Principal> {
    const caller = (await this.#authenticate(response)) ?? assert.fail("There is no credential.");
    const held = await this.#observe(by.caller);
    const obtained = await this.#observe(caller);
    const gained = rights.filter((_, at) => obtained[at] && !held[at]);
    assert.ok(gained.length === 0, `${by.who} gains ${JSON.stringify(gained)}`);
    return caller;
  }

  async #authenticate(response: Fields): Promise<Principal | undefined> {
    const { subject, prefix } = response["serviceToken"] as Fields;
    if (typeof subject !== "string") return this.region.signIn(response);
    this.#count("token trusts a workload");
    const job = { platform: "ci", subject, folder: String(prefix) };
    return (await new JobEntrance(this.region.node.parts).enter(job)).caller;
  }

  async #revokeToken(by: Actor, revoked: ServiceToken): Promise<void> {
    const request = { prefix: revoked.grant.prefix, name: revoked.name };
    const verdict = this.#model.owning(by, [request.prefix]);
    if (!(await this.#attempt(by, { name: "RevokeServiceToken", request }, verdict))) return;
    this.#tokens.delete(revoked);
    assert.ok(!(await this.#observe(revoked.caller)).includes(true), "A revoked token works.");
  }

  /** The administrator names the token somewhere. Only a Deny may make a difference. */
  async #widen(named: ServiceToken): Promise<void> {
    const { who, grant } = named;
    const secretId = this.#chance.pick(secrets);
    const resourcePolicy = policyText({ ...allowAll, Principal: { AWS: iam(who) } });
    const policy = (policyName: string, statement: object) =>
      ["PutPolicy", { holder: who, policyName, policyDocument: policyText(statement) }] as const;
    const prefix = this.#chance.pick(folders);
    const ways = {
      policy: policy("all", allowAll),
      Deny: policy("deny", denyReading(secretId)),
      group: ["AddToGroup", { principal: who, group: "group/all" }],
      "group's grant": ["AddToGroup", { principal: who, group: "group/leads" }],
      "second grant": ["PutGrant", { holder: who, level: "own", prefix }],
      "resource policy": ["PutResourcePolicy", { secretId, resourcePolicy }],
      "trust policy": [
        "UpdatePrincipal",
        { principal: "role/own", trustPolicy: trusting(iam(who)) },
      ],
    } as const;
    const [way, [name, request]] = this.#chance.pick(Object.entries(ways));
    // The model does not know that a giver may pass a folder to someone with the same Deny.
    if (way === "Deny" && this.#people.some(({ denied }) => denied === secretId)) return;
    const { refusal } = await this.region.call(administrator, { name, request });
    this.#count(`named by ${way}: ${refusal?.code ?? "yes"}`);
    if (way === "Deny" && refusal === undefined) named.denied = secretId;

    const read = { name: "GetSecretValue", request: { secretId } } as const;
    await this.#attempt(named, read, this.#model.access(named, "read", secretId));
    const changes = [{ name: `${grant.prefix}new`, action: "create" }];
    const forbidden: readonly Call[] = [
      { name: "AssumeRole", request: { role: "role/own", sessionName: "run" } },
      { name: "CreateToken", request: { principal: who } },
      {
        name: "RequestAccess",
        request: { prefix: "shop/", level: "read", durationSeconds: 60, reason: "text" },
      },
      {
        name: "CreateProposal",
        request: { folder: grant.prefix, changes, reason: "text", clientRequestToken: token(2) },
      },
    ];
    for (const call of forbidden) await this.#attempt(named, call, "no");
  }

  async #createWebhook(by: Actor, name: string): Promise<void> {
    // Without its slash, `shop/prod` also selects `shop/production/`.
    const inShop = ["shop/", "shop/prod/", "shop/production/", "shop/prod"];
    const count = this.#chance.pick([0, 1, 1, 2, 2]);
    const secretPrefixes = Array.from({ length: count }, () => this.#chance.pick(inShop));
    const request = { name: `shop/${name}`, url: "https://127.0.0.1:1/", secretPrefixes };
    const verdict = this.#model.owningWebhook(by, secretPrefixes);
    if (!(await this.#attempt(by, { name: "CreateWebhook", request }, verdict))) return;
    this.#webhooks.set(request.name, secretPrefixes);
  }

  async #deleteWebhook(by: Actor): Promise<void> {
    if (this.#webhooks.size === 0) return;
    const [name, prefixes] = this.#chance.pick([...this.#webhooks]);
    const call = { name: "DeleteWebhook", request: { name } } as const;
    if (await this.#attempt(by, call, this.#model.owningWebhook(by, prefixes))) {
      this.#webhooks.delete(name);
    }
  }

  async #compareLists(by: Actor): Promise<void> {
    const tokens = [...this.#tokens].map(({ name, grant }) => [name, [grant.prefix]] as const);
    for (const [name, field, all, rule] of [
      ["ListServiceTokens", "serviceTokens", tokens, "owning"],
      ["ListWebhooks", "webhooks", [...this.#webhooks], "owningWebhook"],
    ] as const) {
      const { response } = await this.region.call(by.caller, { name, request: {} });
      const listed = ((response?.[field] ?? []) as readonly Fields[])
        .filter((each) => each["readOnly"] !== true)
        .map((each) => each["name"]);
      const owned = all.filter(([, prefixes]) => this.#model[rule](by, prefixes).startsWith("yes"));
      assert.deepEqual(new Set(listed), new Set(owned.map(([each]) => each)));
      if (owned.length > 0 && owned.length < all.length) this.#count(`${name} some`);
    }
  }

  async #compareRights(kind: string, actor: Actor): Promise<void> {
    const allowed = await this.#observe(actor.caller);
    for (const [at, { level, resource }] of rights.entries()) {
      const verdict = this.#model.access(actor, level, resource);
      this.#count(`${kind} ${level} ${verdict}`);
      if (allowed[at] === verdict.startsWith("yes")) continue;
      assert.fail(`The model says "${verdict}" to ${level} ${resource} by ${kind} ${actor.who}`);
    }
  }

  async #observe(caller: Principal): Promise<readonly boolean[]> {
    const request = { checks: rights.map(({ action, resource }) => ({ action, resource })) };
    const { response } = await this.region.call(caller, { name: "CheckPermissions", request });
    return (response?.["allowed"] ?? []) as readonly boolean[];
  }

  /** Makes a call whose outcome must agree with the verdict, and returns its response. */
  async #attempt({ caller }: Actor, call: Call, verdict: string): Promise<Fields | undefined> {
    const outcome = await this.region.call(caller, call);
    this.#count(`${call.name} ${verdict}`);
    const agrees = verdict.startsWith("yes") ? outcome.response !== undefined : isDenied(outcome);
    const result = JSON.stringify(outcome.refusal ?? "success");
    assert.ok(agrees, `The model says "${verdict}" to ${callText(caller, call)}: ${result}`);
    return outcome.response;
  }

  #count(what: string): void {
    this.#counts[what] = (this.#counts[what] ?? 0) + 1;
  }
}
