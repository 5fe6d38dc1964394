// Generated sequences of grants, shares, rules and requests, held to share-model.ts:
//
// - A member may share, grant, set a rule or approve exactly when the model says so.
// - After each change, every member lists and reads exactly what the model says.
// - TestAccess and ListSecretAccess agree with the real call.
import { Chance } from "../../../../fuzz/chance.ts";
import { token } from "../../service-node.ts";
import type { Order } from "./random-region.ts";
import { callText, isDenied, type Call, type Fields } from "./region.ts";
import { folders, isShare, levels, secrets, ShareModel, type Gift } from "./share-model.ts";
import { drawShareWorld, type Actor, type ShareWorld } from "./share-world.ts";

const stepsInWorld = 50;
const tickSeconds = 60;
const operationOf = {
  list: "DescribeSecret",
  read: "GetSecretValue",
  write: "PutSecretValue",
} as const;

/** Returns how often the model gave each verdict. */
export async function seekShareFaults({ seed, cases }: Order) {
  const counts: Record<string, number> = {};
  for (let at = 0; at * stepsInWorld < cases; at += 1) {
    const chance = new Chance(seed, at);
    const play = new Play(await drawShareWorld(chance), chance, `Seed ${seed}, world ${at}`);
    await play.run();
    for (const each of play.verdicts) counts[each] = (counts[each] ?? 0) + 1;
  }
  return counts;
}

class Play {
  readonly verdicts: string[] = [];
  readonly #model = new ShareModel();
  readonly #world: ShareWorld;
  readonly #chance: Chance;
  readonly #name: string;

  constructor(world: ShareWorld, chance: Chance, name: string) {
    this.#world = world;
    this.#chance = chance;
    this.#name = name;
  }

  async run(): Promise<void> {
    const [{ admin, members }, chance] = [this.#world, this.#chance];
    const holders = members.flatMap(({ who, groups }) => [who, ...groups]);
    // A limit is tested most by a manager whose folder has a share of what the limit covers.
    for (const { who: holder, limit, hasBoundary } of members) {
      if (limit === undefined || hasBoundary) continue;
      const [prefix, source] = [chance.pick(["shop/", "lib/"]), chance.pick(limit.secrets)];
      await this.#grant(admin, { holder, level: "manage", prefix });
      await this.#grant(admin, { holder: `readers/${prefix}prod/`, level: "read", prefix: source });
    }
    // A derived grant's exceptions matter only if the source contains its parent's folder.
    const isNested = chance.once(4);
    const [ruled, other] = isNested
      ? ["shop/prod/", "shop/prod/pci/"]
      : ["shop/", chance.pick(folders)];
    for (const prefix of [ruled, other]) await this.#rule(admin, prefix);
    if (isNested) {
      await this.#grant(admin, { holder: `readers/${ruled}`, level: "read", prefix: "shop/" });
    }
    for (let step = 0; step < stepsInWorld; step += 1) {
      const before = this.#model.grants;
      const prefix = chance.pick([...folders, ruled, ruled, chance.pick([...secrets, "*"])]);
      const gift = { holder: chance.pick(holders), level: chance.pick(levels), prefix };
      const share = {
        holder: `readers/${chance.pick(folders)}`,
        level: chance.pick(["list", "read", "read", gift.level] as const),
        prefix: chance.pick(chance.once(4) ? secrets : folders),
      };
      await chance.pick<() => Promise<void> | void>([
        () => this.#grant(admin, share),
        () => this.#grant(chance.pick(members), share),
        () => this.#grant(chance.pick([admin, ...members]), gift),
        () => this.#rule(chance.pick(members), chance.pick(folders)),
        () => this.#request(chance.pick(members), gift),
        chance.once(2) ? () => this.#revoke() : this.#tick.bind(this),
      ])();
      if (this.#model.grants === before) continue;
      for (const member of members) await this.#compareReads(member);
      await this.#compareExplanations();
    }
  }

  async #grant(giver: Actor, gift: Gift): Promise<void> {
    const durationSeconds = this.#chance.once(3) ? this.#duration() : undefined;
    const grant = { ...gift, until: this.#model.now + (durationSeconds ?? Infinity) };
    const request = { ...gift, prefix: this.#target(gift), durationSeconds };
    const judge = (member: Actor) => this.#model.giving(member, grant);
    const kind = isShare(gift) ? "share" : "grant";
    if (await this.#give(kind, giver, { name: "PutGrant", request }, judge)) this.#model.put(grant);
  }

  async #rule(giver: Actor, prefix: string): Promise<void> {
    const approvers = this.#world.members.map(({ who }) => who);
    const [holder, level] = [this.#chance.pick(approvers), this.#chance.pick(levels)];
    const request = { prefix, level, approvers, requesters: ["*"], breakGlass: [holder] };
    const judge = (member: Actor) =>
      this.#model.giving(member, { holder: "*", level, prefix, until: Infinity });
    if (await this.#give("rule", giver, { name: "PutApprovalRule", request }, judge)) {
      this.#model.rules.set(`${prefix} ${level}`, { holder, level, prefix });
    }
  }

  /** The requester breaks the glass if they may. The model does not judge who may request. */
  async #request({ who: holder, caller }: Actor, gift: Gift): Promise<void> {
    const [{ region, members }, model] = [this.#world, this.#model];
    const durationSeconds = this.#duration();
    const wanted = { level: gift.level, prefix: this.#target(gift), durationSeconds };
    for (const breakGlass of [true, false]) {
      const request = { ...wanted, breakGlass, reason: "text" };
      const { response } = await region.call(caller, { name: "RequestAccess", request });
      if (response === undefined) continue;
      const id = String((response["request"] as Fields)["id"]);
      const [except, until] = [model.exceptionsOf(gift.prefix), model.now + durationSeconds];
      const grant = { ...gift, holder, except, until, requestId: id };
      const approval = { name: "ApproveAccessRequest", request: { id } } as const;
      const judge = (member: Actor) => model.approving(member, grant);
      const approver = this.#chance.pick(members);
      if (breakGlass) this.verdicts.push("break-glass");
      if (breakGlass || (await this.#give("approve", approver, approval, judge))) model.put(grant);
      return;
    }
  }

  async #revoke(): Promise<void> {
    const [{ region }, model] = [this.#world, this.#model];
    if (model.grants.length === 0) return;
    const grant = this.#chance.pick(model.grants);
    const { holder, prefix, requestId: id } = grant;
    if (id === undefined) {
      await region.must("DeleteGrant", { holder, prefix });
      model.remove((each) => each.holder === holder && each.prefix === prefix);
    } else {
      await region.must("EndAccessRequest", { id });
      model.remove((each) => each === grant);
    }
  }

  #tick(): void {
    const [{ region }, model] = [this.#world, this.#model];
    region.node.clock.advance(tickSeconds * 1_000);
    region.history.push(`${tickSeconds} seconds pass`);
    model.now += tickSeconds;
    model.remove(({ until }) => until <= model.now);
  }

  /** Every member tries the call, and then the giver makes it. Returns whether it succeeded. */
  async #give(kind: string, giver: Actor, call: Call, judge: (member: Actor) => string) {
    const { region, members } = this.#world;
    for (const member of [...members.filter((each) => each !== giver), giver]) {
      const { refusal } = await region[member === giver ? "call" : "trial"](member.caller, call);
      const what = `${callText(member.caller, call)} ${JSON.stringify(refusal ?? "succeeds")}`;
      this.#expect(kind, judge(member), { what, isAllowed: refusal === undefined });
    }
    return judge(giver).startsWith("yes");
  }

  async #compareReads(member: Actor): Promise<void> {
    const listing = { name: "ListSecrets", request: {} } as const;
    const { response } = await this.#world.region.call(member.caller, listing);
    const listed = ((response?.["secretList"] ?? []) as Fields[]).map((each) => each["name"]);
    for (const secret of secrets) {
      const what = `ListSecrets of ${secret} as ${member.who}`;
      const verdict = this.#model.access(member, "list", secret);
      this.#expect("list", verdict, { what, isAllowed: listed.includes(secret) });
      await this.#compareCall(member, "read", secret);
    }
  }

  async #compareCall(member: Actor, level: keyof typeof operationOf, secretId: string) {
    const value = level === "write" && { secretString: "new", clientRequestToken: token(2) };
    const call = { name: operationOf[level], request: { secretId, ...value } };
    const isAllowed = !isDenied(await this.#world.region.trial(member.caller, call));
    const verdict = this.#model.access(member, level, secretId);
    this.#expect(level, verdict, { what: callText(member.caller, call), isAllowed });
    return verdict;
  }

  async #compareExplanations(): Promise<void> {
    const { region, members } = this.#world;
    const secretId = this.#chance.pick(secrets);
    const level = this.#chance.pick(["list", "read", "read", "write"] as const);
    const action = `secretsmanager:${operationOf[level]}`;
    const { entries } = await region.must("ListSecretAccess", { secretId, action });
    const breakers = this.#model.glassBreakers(level, secretId);
    for (const member of members) {
      const { who: principal, groups } = member;
      const what = `${principal} ${action} ${secretId}`;
      const verdict = await this.#compareCall(member, level, secretId);
      const test = await region.must("TestAccess", { principal, action, resource: secretId });
      this.#expect("can", verdict, { what, isAllowed: test["allowed"] === true });
      const ways = (entries as readonly { principal: string; conditions: string[] }[])
        .filter((each) => [principal, ...groups].includes(each.principal))
        .map(({ conditions }) => conditions.join());
      this.#expect("who-can", verdict, { what, isAllowed: ways.includes("") });
      this.#expect("who-can by break-glass", breakers.includes(principal) ? "yes" : "no", {
        what,
        isAllowed: ways.includes("if they break the glass"),
      });
    }
  }

  #expect(kind: string, verdict: string, real: { what: string; isAllowed: boolean }): void {
    this.verdicts.push(`${kind} ${verdict}`);
    if (verdict.startsWith("yes") === real.isAllowed) return;
    const finding = `${kind}: the model says "${verdict}", unlike the product: ${real.what}`;
    throw this.#world.region.failure(`${this.#name}: ${finding}`);
  }

  #duration(): number {
    return tickSeconds * (1 + this.#chance.below(3));
  }

  #target({ prefix }: Gift): unknown {
    return this.#world.arns.get(prefix) ?? prefix;
  }
}
