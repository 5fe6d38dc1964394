// A production environment and its team. The model follows each move of the administrator.
import type { Principal } from "../../../../../src/core/access/principal.ts";
import { addProvider, signOn, verified } from "../../../../features/people/company.ts";
import type { Chance } from "../../../../fuzz/chance.ts";
import { announceOn } from "../../announced-members.ts";
import { token } from "../../service-node.ts";
import {
  changesMark,
  dayMs,
  definition,
  folder,
  levels,
  outside,
  ProposalModel,
} from "./proposal-model.ts";
import type { Actor, Denied, Edit, Rights } from "./proposal-model.ts";
import { iam } from "./random-policies.ts";
import { emptyRegion, trusting, type Fields, type Region } from "./region.ts";

export interface Player extends Actor {
  /** The user or role that has the policies. */
  readonly principal: string;
  /** The holder of the grants. */
  readonly holder: string;
  readonly signIn: () => Promise<Principal | undefined>;
}

export const variables = ["A", "B", "KEYED", "NEW"].map((name) => folder + name);
const targets = [...variables, definition];
const onSecrets = (...names: string[]): string[] => names.map((name) => `secretsmanager:${name}`);
const deniedActions: Record<Denied, readonly string[]> = {
  describe: onSecrets("DescribeSecret"),
  read: onSecrets("GetSecretValue"),
  write: onSecrets("CreateSecret", "PutSecretValue", "UpdateSecret"),
  delete: onSecrets("DeleteSecret"),
  mark: onSecrets("TagResource", "UntagResource"),
  key: ["kms:*"],
  review: ["holdfast:CreateProposal", "holdfast:ApproveProposal"],
};

export class ProposalWorld {
  readonly region: Region;
  readonly model = new ProposalModel();
  readonly players: Player[] = [];
  readonly #chance: Chance;
  readonly #subjects = new Map<string, string>();
  #keyArn = "";
  #serial = 0;

  private constructor(region: Region, chance: Chance) {
    this.region = region;
    this.#chance = chance;
  }

  static async draw(chance: Chance): Promise<ProposalWorld> {
    const world = new ProposalWorld(await emptyRegion(() => undefined), chance);
    await announceOn(world.region.node);
    await world.#addSecrets();
    await world.#addPlayers();
    return world;
  }

  newToken(): string {
    this.#serial += 1;
    return token(this.#serial);
  }

  /** Unique, and easy to find in a response. */
  newValue(): string {
    return `<value ${this.newToken().slice(-6)}>`;
  }

  edits(): readonly Edit[] {
    const chance = this.#chance;
    const names = Array.from({ length: chance.pick([1, 1, 2]) }, () => chance.pick(targets));
    return [...new Set(names)].map((name) => this.#edit(name));
  }

  changeFor(edit: Edit): Fields {
    const { name, action, after } = edit;
    if (action === "delete") return { name, action };
    const mark = after.isPlain
      ? { tags: [{ key: "holdfast:plain", value: "true" }] }
      : { removeTagKeys: ["holdfast:plain"] };
    const change = {
      name,
      versions: [{ secretString: after.value }],
      ...(changesMark(edit) && mark),
    };
    if (action !== "create") {
      return { ...change, action: "update", restore: edit.before?.isDeleted };
    }
    return {
      ...change,
      action,
      ...(after.hasKey && { kmsKeyId: this.#keyArn }),
      ...(name === definition && { tags: [{ key: "holdfast:environment", value: "" }] }),
    };
  }

  advance(ms: number): void {
    this.region.node.clock.advance(ms);
    this.model.now += ms;
    if (ms >= dayMs) this.region.history.push(`${ms / dayMs} days pass`);
  }

  /** Something happens to a player or to a secret. */
  async disturb(player: Player, name = this.#chance.pick(targets)): Promise<void> {
    const chance = this.#chance;
    await chance.pick([
      () => this.#grant(player, folder, chance.pick(levels)),
      () => this.#grant(player, "vault/", chance.pick(["none", "list", "read"])),
      () =>
        name === definition ? this.#grant(player, "vault/", "list") : this.#deny(player, name),
      () => this.#deny(player, name),
      () => this.#write([this.#edit(name)]),
      () => this.#changeAccount(player.person),
      async () => {
        this.advance(chance.pick([1, 6, 8]) * dayMs);
      },
    ])();
  }

  #edit(name: string): Edit {
    const chance = this.#chance;
    const before = this.model.secrets.get(name);
    const isLive = before?.isDeleted === false;
    if (isLive && name === definition) {
      const value = JSON.stringify(
        before.value === "{}" ? chance.pick([{ uses: [outside] }, { include: ["vault/"] }]) : {},
      );
      return { name, action: "update", before, after: { ...before, value } };
    }
    if (isLive && chance.once(5)) {
      return { name, action: "delete", before, after: { ...before, isDeleted: true } };
    }
    const refers = name === `${folder}B` && chance.once(2);
    const reference = refers ? `{{holdfast:${chance.pick(["./A", outside])}}}` : "";
    const after = {
      value: isLive && chance.once(5) ? before.value : this.newValue() + reference,
      isPlain: chance.once(4),
      hasKey: before?.hasKey ?? chance.once(2),
      isDeleted: false,
    };
    return { name, action: isLive ? "update" : before ? "restore" : "create", before, after };
  }

  async #write(edits: readonly Edit[]): Promise<void> {
    const changes = edits.map((edit) => this.changeFor(edit));
    await this.region.must("ChangeSecrets", { clientRequestToken: this.newToken(), changes });
    for (const { name, after } of edits) this.model.secrets.set(name, after);
  }

  async #grant({ holder, rights }: Player, prefix: string, level: Rights["levels"][string]) {
    if (level === (rights.levels[prefix] ?? "none")) return;
    if (level === "none") await this.region.must("DeleteGrant", { holder, prefix });
    else await this.region.must("PutGrant", { holder, prefix, level });
    rights.levels[prefix] = level;
  }

  /** Adds a Deny, or lifts the one that the player has. */
  async #deny({ principal, rights }: Player, target: string): Promise<void> {
    const what = this.#chance.pick(["write", "key", ...Object.keys(deniedActions)]) as Denied;
    const name = what === "read" && target === definition ? outside : target;
    const wide: Partial<Record<Denied, string>> = { key: this.#keyArn, review: "*" };
    const Resource = wide[what] ?? `arn:aws:secretsmanager:*:*:secret:${name}-*`;
    rights.deny = rights.deny ? undefined : { what, name };
    const Action = rights.deny ? deniedActions[what] : "secretsmanager:RotateSecret";
    await this.region.putPolicy(principal, [{ Effect: "Deny", Action, Resource }]);
  }

  /** Disables or enables a user. A person of single sign-on leaves, or gets a new subject. */
  async #changeAccount(person: string): Promise<void> {
    const { blocked, proposals } = this.model;
    const who = `company:person/${person}@example.com`;
    for (const each of proposals) if (each.by.person === person) each.isInDoubt = true;
    if (!this.#subjects.has(person)) {
      const disabled = !blocked.delete(person);
      if (disabled) blocked.add(person);
      await this.region.must("UpdatePrincipal", { principal: `user/${person}`, disabled });
    } else if (blocked.has(person) || this.#chance.once(3)) {
      blocked.add(person);
      await this.region.must("Offboard", { who });
    } else {
      const subject = `${this.#subjects.get(person)}x`;
      this.#subjects.set(person, subject);
      await this.region.must("ReassignAddress", { who, subject, samePerson: true });
    }
  }

  async #addSecrets(): Promise<void> {
    const { keyMetadata } = await this.region.must("CreateKey", {});
    this.#keyArn = String((keyMetadata as Fields)["arn"]);
    const created = (name: string, value = this.newValue()): Edit => {
      const after = { value, isPlain: false, hasKey: name.endsWith("KEYED"), isDeleted: false };
      return { name, action: "create", before: undefined, after };
    };
    await this.#write([
      ...[...variables.slice(0, -1), outside].map((name) => created(name)),
      created(`${folder}db`, JSON.stringify({ alpha: this.newValue() })),
      created(definition, "{}"),
    ]);
  }

  async #addPlayers(): Promise<void> {
    await addProvider(this.region.node);
    for (const person of ["ann", "bob"]) await this.#addUser(person);
    for (const person of ["pat", "kim"]) await this.#addPerson(person);
    for (const player of this.players.filter(({ person }) => ["ann", "pat"].includes(person))) {
      await this.#addRoleOf(player);
    }
    for (const player of this.players) {
      await this.#grant(
        player,
        folder,
        this.#chance.pick(["list", "list", "read", "write", "write", "write"]),
      );
      await this.#grant(player, "vault/", this.#chance.pick(["none", "read", "read"]));
    }
  }

  async #addUser(person: string): Promise<void> {
    const principal = `user/${person}`;
    await this.region.must("CreatePrincipal", { principal });
    const credential = await this.region.must("CreateToken", { principal });
    const signIn = async () => this.region.signIn(credential);
    this.players.push({ person, principal, holder: principal, rights: { levels: {} }, signIn });
  }

  /** Their grants come from a group that only the provider's token names. */
  async #addPerson(person: string): Promise<void> {
    const principal = `role/${person}`;
    const claims = [{ key: "desk", value: person }];
    await this.region.must("CreatePrincipal", { principal });
    await this.region.must("BindIdentity", { provider: "provider/company", principal, claims });
    this.#subjects.set(person, `s-${person}`);
    const signIn = () =>
      signOn(this.region.node, {
        ...verified(this.#subjects.get(person) ?? "", `${person}@example.com`, person),
        desk: person,
      });
    await signIn();
    this.players.push({
      person,
      principal,
      holder: `company:group/${person}`,
      rights: { levels: {} },
      signIn,
    });
  }

  async #addRoleOf(player: Player): Promise<void> {
    const { person } = player;
    const role = `role/assumed-by-${person}`;
    const trustPolicy = trusting(iam(player.principal));
    await this.region.must("CreatePrincipal", { principal: role, trustPolicy });
    const signIn = async () => {
      const own = await player.signIn();
      const request = { role, sessionName: this.#chance.pick(["bob", "kim"]) };
      return (
        own && this.region.signIn({ ...(await this.region.node.call("AssumeRole", request, own)) })
      );
    };
    this.players.push({ person, principal: role, holder: role, rights: { levels: {} }, signIn });
  }
}
