// Generated sequences of a team's calls, with two properties:
//
// - No call lets another read what a Deny or a boundary keeps from its caller.
// - After an offboarding, nothing that the leaver held gives them a value, except for the tokens
//   that they created and the sessions that those started. The checklist's commands end these too.
import assert from "node:assert/strict";
import type { Principal } from "../../../../../src/core/access/principal.ts";
import { Chance } from "../../../../fuzz/chance.ts";
import { administrator } from "../../service-node.ts";
import type { Order } from "./random-region.ts";
import { callText, type Call, type Fields } from "./region.ts";
import { secretNames, TeamWorld, type Member } from "./team-world.ts";

const stepsInWorld = 100;

export async function seekTeamFaults({ seed, cases }: Order) {
  const counts = { worlds: 0, steps: 0, changes: 0, gains: 0, denied: 0, offboarded: 0 };
  for (; counts.steps < cases; counts.worlds += 1) {
    const chance = new Chance(seed, counts.worlds);
    const play = new Play(await TeamWorld.draw(chance), `Seed ${seed}, world ${counts.worlds}`);
    await play.begin();
    for (let step = 0; step < stepsInWorld; step += 1) {
      const { member, caller } = chance.pick(play.held);
      const outcome = await play.step(member, caller, play.world.move());
      if (outcome !== undefined) counts[outcome] += 1;
    }
    counts.steps += stepsInWorld;
    for (const member of play.world.members) {
      if (await play.offboard(member)) counts.offboarded += 1;
    }
    await play.closeRows();
  }
  return counts;
}

interface Held {
  readonly member: Member;
  readonly caller: Principal;
  /** Present if the caller is a token that the member created, or a session that one started. */
  readonly created?: Readonly<Record<"principal" | "tokenId", unknown>> | undefined;
}

class Play {
  readonly world: TeamWorld;
  readonly held: Held[] = [];
  readonly #name: string;
  /** Who can read what, as `CALLER SECRET`. It includes those who have no member. */
  #readable = new Set<string>();
  readonly #watched: Principal[] = [];

  constructor(world: TeamWorld, name: string) {
    this.world = world;
    this.#name = name;
  }

  async begin(): Promise<void> {
    for (const member of this.world.members) {
      for (const caller of await member.signIn()) this.held.push({ member, caller });
    }
    this.#watched.push(
      ...this.held.map(({ caller }) => caller),
      await this.world.region.tokenOf("role/ci"),
    );
    this.#readable = await this.#observe();
  }

  async step(member: Member, caller: Principal, call: Call) {
    const { region, requestIds } = this.world;
    const { response, refusal } = await region.call(caller, call);
    if (response === undefined) {
      return /exceeds_own|denied_inside/.test(refusal?.code ?? "") ? "denied" : undefined;
    }
    if (call.name === "RequestAccess") {
      requestIds.push(String((response["request"] as Fields)["id"]));
    }
    const obtained =
      "token" in response || "secretAccessKey" in response ? region.signIn(response) : undefined;
    if (obtained !== undefined) {
      const created =
        call.name === "CreateToken"
          ? { principal: call.request["principal"], tokenId: response["tokenId"] }
          : this.held.find((each) => each.caller === caller)?.created;
      this.held.push({ member, caller: obtained, created });
      return undefined;
    }
    const before = this.#readable;
    this.#readable = await this.#observe();
    const gained = [...this.#readable].filter((each) => !before.has(each));
    this.#checkLimits({ member, caller }, call, gained);
    return gained.length > 0 ? "gains" : "changes";
  }

  #checkLimits({ member, caller }: Held, call: Call, gained: readonly string[]): void {
    const { region } = this.world;
    // A role that a member may assume, and a credential of one, have that role's own limits.
    const isOwnCredential =
      this.held.find((each) => each.caller === caller)?.created === undefined &&
      !caller.arn.includes("role/ci");
    for (const { secrets, from } of this.world.limits.filter(
      (each) => each.member === member && isOwnCredential,
    )) {
      // Joining a group is a strong permission, and breaking the glass gives only to oneself.
      const applies =
        from === "read" ? !/AddToGroup|RequestAccess/.test(call.name) : from === call.name;
      const gain = gained.find(
        (each) => applies && secrets.some((name) => each.endsWith(` ${name}`)),
      );
      if (gain === undefined) continue;
      throw region.failure(
        `${this.#name}: ${callText(caller, call)} lets ${gain} be read, but ${member.who} is kept from: ${from}`,
      );
    }
  }

  /** Returns whether the command would exit with 0. */
  async offboard(member: Member): Promise<boolean> {
    const { region } = this.world;
    const { response = {} } = await region.call(administrator, {
      name: "Offboard",
      request: { who: member.who },
    });
    if (response["isKnown"] !== true) return false;
    // The command names the credentials that they created, from the audit log.
    const unnamed = this.held.filter(
      (each) => each.member === member && each.created === undefined,
    );
    for (const caller of [...unnamed.map((each) => each.caller), ...(await member.signIn())]) {
      const [secret] = await this.#secretsOf(caller);
      if (secret === undefined) continue;
      throw region.failure(
        `${this.#name}: ${member.who} is offboarded, and reads ${secret} as ${caller.arn}`,
      );
    }
    return true;
  }

  /** Does what the checklist advises for each token that a leaver created. */
  async closeRows(): Promise<void> {
    const { region } = this.world;
    const listed = this.held.filter(({ created }) => created !== undefined);
    for (const { created: request = assert.fail() } of listed) {
      await region.call(administrator, { name: "DeleteToken", request });
      await region.must("EndSessions", { principal: request.principal });
    }
    for (const { member, caller } of listed) {
      const [secret] = await this.#secretsOf(caller);
      if (secret === undefined) continue;
      throw region.failure(
        `${this.#name}: the rows of ${member.who} are closed, but ${caller.arn} reads ${secret}`,
      );
    }
  }

  async #observe(): Promise<Set<string>> {
    const readable = new Set<string>();
    for (const caller of this.#watched) {
      for (const name of await this.#secretsOf(caller)) readable.add(`${caller.arn} ${name}`);
    }
    return readable;
  }

  async #secretsOf(caller: Principal): Promise<readonly string[]> {
    const checks = secretNames.map((resource) => ({
      action: "secretsmanager:GetSecretValue",
      resource,
    }));
    const { response } = await this.world.region.call(caller, {
      name: "CheckPermissions",
      request: { checks },
    });
    const allowed = (response?.["allowed"] ?? []) as readonly boolean[];
    return secretNames.filter((_, at) => allowed[at]);
  }
}
