// A random team: managers, approvers and requesters of three nested folders, as users and as people
// of single sign-on, some of whom a Deny or a boundary keeps from a part of their folder.
import type { Principal } from "../../../../../src/core/access/principal.ts";
import { policyText } from "../../../access/example-policy.ts";
import type { Chance } from "../../../../fuzz/chance.ts";
import { announceOn } from "../../announced-members.ts";
import {
  addProvider,
  outcomeOf,
  presentToken,
  signOn,
} from "../../../../features/people/company.ts";
import { token } from "../../service-node.ts";
import { allowAll, iam, several } from "./random-policies.ts";
import { emptyRegion, trusting, type Call, type Region } from "./region.ts";

export const secretNames = ["shop/top", "shop/dev/db", "shop/prod/db", "shop/prod/pci/card"];
const folders = ["shop/", "shop/dev/", "shop/prod/", "shop/prod/pci/"];
const targets = [...folders, ...folders, ...secretNames, "*"];
const levels = ["list", "read", "read", "write", "manage"];
const read = "secretsmanager:GetSecretValue";

const givingActions = ["PutGrant", "PutApprovalRule", "RequestAccess", "ApproveAccessRequest"];

export interface Member {
  /** As `offboard` and `grant` take it. */
  readonly who: string;
  /** The user, or the role of their sign-in, which has their policies. */
  readonly principal: string;
  /** Authenticates in every way that they have. */
  readonly signIn: () => Promise<readonly Principal[]>;
}

/** What keeps a member from a secret, as the world was set up. */
export interface Limit {
  readonly member: Member;
  readonly secrets: readonly string[];
  /** `read`, or one of `givingActions`. */
  readonly from: string;
}

export const arnsIn = (prefix: string): string => `arn:aws:secretsmanager:*:*:secret:${prefix}*`;

export class TeamWorld {
  readonly region: Region;
  readonly members: Member[] = [];
  readonly limits: Limit[] = [];
  readonly requestIds: string[] = [];
  readonly #chance: Chance;

  private constructor(region: Region, chance: Chance) {
    this.region = region;
    this.#chance = chance;
  }

  static async draw(chance: Chance): Promise<TeamWorld> {
    const world = new TeamWorld(await emptyRegion(() => undefined), chance);
    await world.#setUp();
    return world;
  }

  get holders(): readonly string[] {
    const subjects = ["company:person/s-pat", "company:person/s-kim"];
    const shared = ["group/leads", "company:group/staff", "role/ci"];
    return [...this.members.map(({ who }) => who), ...subjects, ...shared];
  }

  /** A call that any member may attempt. */
  move(): Call {
    const chance = this.#chance;
    const [prefix, level, holder] = [
      chance.pick(targets),
      chance.pick(levels),
      chance.pick(this.holders),
    ];
    const id = this.requestIds.at(-1 - chance.below(3)) ?? "none";
    const secretId = chance.pick(secretNames);
    const wanted = { prefix, level: "read", durationSeconds: 3_600, reason: "text" };
    const principal = chance.pick([...this.members.map((each) => each.principal), "role/ci"]);
    return chance.pick<Call>([
      { name: "PutGrant", request: { holder, level, prefix } },
      { name: "PutGrant", request: { holder, level, prefix: "shop/" } },
      { name: "PutApprovalRule", request: this.#rule() },
      { name: "DeleteApprovalRule", request: { prefix: chance.pick(folders), level: "read" } },
      { name: "RequestAccess", request: wanted },
      { name: "RequestAccess", request: { ...wanted, breakGlass: true } },
      { name: "ApproveAccessRequest", request: { id } },
      { name: "ApproveAccessRequest", request: { id } },
      { name: "EndAccessRequest", request: { id } },
      { name: "DeleteGrant", request: { holder, prefix } },
      { name: "AssumeRole", request: { role: "role/ci", sessionName: "run" } },
      { name: "AddToGroup", request: { principal, group: "group/leads" } },
      { name: "CreateToken", request: { principal } },
      chance.pick<Call>([
        {
          name: "RotateSecret",
          request: {
            secretId,
            rotationLambdaArn: "random-value",
            rotateImmediately: false,
            rotationRules: { automaticallyAfterDays: 30 },
            clientRequestToken: token(9),
          },
        },
        {
          name: "CreateLeasedSecret",
          request: { name: "shop/dev/leased", superuser: secretId, databaseRole: "app" },
        },
        { name: "GetSignOnCredentials", request: {} },
      ]),
    ]);
  }

  #rule(): Call["request"] {
    const chance = this.#chance;
    const some = (): string[] => several(chance, 2, () => chance.pick(this.holders));
    const approvers = ["group/leads", ...some()];
    const breakGlass = chance.once(2) ? some() : [];
    return {
      prefix: chance.pick(folders),
      level: "read",
      approvers,
      requesters: ["*"],
      breakGlass,
    };
  }

  async #setUp(): Promise<void> {
    const [region, chance] = [this.region, this.#chance];
    await announceOn(region.node);
    await addProvider(region.node);
    for (const name of secretNames) {
      await region.must("CreateSecret", { name, secretString: name, clientRequestToken: token(1) });
    }
    await region.must("CreateGroup", { group: "group/leads" });
    for (const name of ["ann", "bob", "cam"]) await this.#addUser(name);
    for (const name of ["pat", "kim"]) await this.#addPerson(name);
    const trustPolicy = trusting(iam(chance.pick(this.members).principal));
    await region.must("CreatePrincipal", { principal: "role/ci", trustPolicy });
    for (const { who, principal } of this.members) {
      if (!chance.once(3)) {
        await region.must("PutGrant", {
          holder: who,
          level: "manage",
          prefix: chance.pick(["shop/", ...folders]),
        });
      }
      if (chance.once(3)) await region.must("AddToGroup", { principal, group: "group/leads" });
    }
    for (const rule of [this.#rule(), ...several(chance, 2, () => this.#rule())]) {
      await region.must("PutApprovalRule", rule);
    }
    for (const [at, member] of this.members.entries()) {
      if (chance.once(2)) await this.#limit(member, at);
    }
  }

  async #addUser(name: string): Promise<void> {
    const who = `user/${name}`;
    await this.region.must("CreatePrincipal", { principal: who });
    const own = [await this.region.tokenOf(who)];
    this.members.push({ who, principal: who, signIn: () => Promise.resolve(own) });
  }

  /** They have a role of their own. Their address may be unverified, and they may use tokens. */
  async #addPerson(name: string): Promise<void> {
    const [{ node }, chance] = [this.region, this.#chance];
    const [principal, email] = [`role/${name}`, `${name}@example.com`];
    const claims = {
      sub: `s-${name}`,
      email,
      email_verified: !chance.once(3),
      groups: ["staff"],
      desk: name,
    };
    await this.region.must("CreatePrincipal", { principal });
    const binding = {
      provider: "provider/company",
      principal,
      claims: [{ key: "desk", value: name }],
    };
    await this.region.must("BindIdentity", binding);
    const ways = chance.pick([["sso"], ["token"], ["sso", "token"]]);
    const signIn = async (): Promise<readonly Principal[]> => {
      const attempt = ways.includes("sso") ? signOn(node, claims) : undefined;
      const session =
        attempt && (await outcomeOf(attempt)) === "admitted" ? await attempt : undefined;
      const bound = ways.includes("token") ? await presentToken(node, claims) : undefined;
      return [session, bound].flatMap((each) => each ?? []);
    };
    this.members.push({ who: `company:person/${email}`, principal, signIn });
  }

  async #limit(member: Member, at: number): Promise<void> {
    const [region, chance] = [this.region, this.#chance];
    const { principal } = member;
    const prefix = chance.pick(folders.slice(1));
    const inside = secretNames.filter((each) => each.startsWith(prefix));
    const kind = chance.pick(["deny", "action", "resource", "boundary"]);
    // A limit is tested most by someone who could otherwise give all of it.
    if (chance.once(2)) {
      await region.must("PutGrant", { holder: member.who, level: "manage", prefix: "shop/" });
    }
    if (kind === "deny" || kind === "action") {
      const from = kind === "deny" ? "read" : chance.pick(["PutGrant", ...givingActions]);
      const Action = kind === "deny" ? chance.pick([read, "*"]) : `holdfast:${from}`;
      await region.putPolicy(principal, [{ Effect: "Deny", Action, Resource: arnsIn(prefix) }]);
      this.limits.push({ member, secrets: inside, from });
    } else if (kind === "resource") {
      // Each member has another secret, because a secret has one policy.
      const secretId = secretNames[at];
      if (secretId === undefined) return;
      const statement = {
        Effect: "Deny",
        Action: "*",
        Resource: "*",
        Principal: { AWS: iam(principal) },
      };
      await region.must("PutResourcePolicy", { secretId, resourcePolicy: policyText(statement) });
      this.limits.push({ member, secrets: [secretId], from: "read" });
    } else {
      // An administrator within a boundary, which may join the approvers.
      const policyName = `limit-${at}`;
      const policyDocument = policyText(
        { ...allowAll, Action: ["holdfast:*", "sts:*"] },
        { ...allowAll, Action: "secretsmanager:*", Resource: arnsIn(prefix) },
      );
      await region.must("CreatePolicy", { policyName, policyDocument });
      await region.putPolicy(principal, [
        { ...allowAll, Action: ["holdfast:AddToGroup", "holdfast:CreateToken"] },
      ]);
      await region.must("UpdatePrincipal", { principal, permissionsBoundary: policyName });
      this.limits.push({
        member,
        secrets: secretNames.filter((each) => !inside.includes(each)),
        from: "read",
      });
    }
  }
}
