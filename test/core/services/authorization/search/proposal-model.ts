// The rules of reviewed changes, restated without any of the server's code.

export const folder = "shop/prod/";
export const definition = `${folder}.environment`;
/** A secret outside the environment, which a definition can add as a source. */
export const outside = "vault/TOKEN";
export const dayMs = 86_400_000;
export const levels = ["none", "list", "read", "write"] as const;
type Level = (typeof levels)[number];

export interface Stored {
  readonly value: string;
  readonly isPlain: boolean;
  readonly hasKey: boolean;
  readonly isDeleted: boolean;
}

export interface Edit {
  readonly name: string;
  readonly action: "create" | "update" | "restore" | "delete";
  /** Every write stores a new object, so identity tells whether a secret has changed. */
  readonly before: Stored | undefined;
  readonly after: Stored;
}

export type Denied = "describe" | "read" | "write" | "delete" | "mark" | "key" | "review";

export interface Rights {
  readonly levels: Record<string, Level>;
  /** `key` and `review` apply to every secret. */
  deny?: { readonly what: Denied; readonly name: string } | undefined;
}

/** One person can have several, and two persons can share the rights of a role. */
export interface Actor {
  readonly person: string;
  readonly rights: Rights;
}

export interface Proposed {
  readonly id: string;
  readonly by: Actor;
  readonly edits: readonly Edit[];
  readonly at: number;
  closedAs?: string;
  decider?: string;
  /** Its proposer's account was blocked or replaced since, which may have ended it. */
  isInDoubt?: boolean;
}

/** Where neither field is set, the rules allow both outcomes. */
export interface Verdict {
  readonly forbidden?: string | undefined;
  readonly isOwed: boolean;
}

const firstOf = (reasons: Record<string, boolean>): string | undefined =>
  Object.keys(reasons).find((each) => reasons[each]);

function has({ rights }: Actor, level: Level, name: string): boolean {
  const held = rights.levels[name.slice(0, name.lastIndexOf("/") + 1)] ?? "none";
  return levels.indexOf(held) >= levels.indexOf(level);
}

function isDenied({ rights: { deny } }: Actor, what: Denied, name?: string): boolean {
  return deny?.what === what && (name === undefined || deny.name === name);
}

export function mayDescribe(actor: Actor, name: string): boolean {
  return has(actor, "list", name) && !isDenied(actor, "describe", name);
}

export function mayRead(actor: Actor, name: string, stored?: Stored): boolean {
  const lacksKey = stored?.hasKey === true && isDenied(actor, "key");
  return has(actor, "read", name) && !isDenied(actor, "read", name) && !lacksKey;
}

export const changesMark = ({ before, after }: Edit): boolean =>
  after.isPlain !== (before?.isPlain ?? false);

export const addsSource = ({ name, before, after }: Edit): boolean =>
  name === definition && after.value !== "{}" && after.value !== before?.value;

function meetsDeny(actor: Actor, edit: Edit): boolean {
  if (edit.action === "delete") return isDenied(actor, "delete", edit.name);
  return (
    isDenied(actor, "write", edit.name) ||
    (changesMark(edit) && isDenied(actor, "mark", edit.name)) ||
    (edit.after.hasKey && isDenied(actor, "key"))
  );
}

/** Whether no Deny has any bearing on the edits. */
export function isUnhindered({ rights: { deny } }: Actor, edits: readonly Edit[]): boolean {
  if (deny === undefined) return true;
  const isOnWrites = ["write", "delete", "mark"].includes(deny.what);
  return isOnWrites && edits.every(({ name }) => name !== deny.name);
}

export class ProposalModel {
  readonly secrets = new Map<string, Stored>();
  readonly proposals: Proposed[] = [];
  readonly blocked = new Set<string>();
  now = 0;

  statusOf({ closedAs, at, edits }: Proposed): string {
    const lapsed = firstOf({
      expired: this.now - at > 7 * dayMs,
      outdated: edits.some(({ name, before }) => this.secrets.get(name) !== before),
    });
    return closedAs ?? lapsed ?? "pending";
  }

  propose(actor: Actor, edits: readonly Edit[]): Verdict {
    const forbidden = firstOf({
      ...this.#againstProposer(actor, edits),
      "may not describe": edits.some(({ name }) => !mayDescribe(actor, name)),
      "review is denied": isDenied(actor, "review"),
    });
    return { forbidden, isOwed: isUnhindered(actor, edits) && this.#resolves(edits) };
  }

  approve(actor: Actor, proposal: Proposed): Verdict {
    const { by, edits } = proposal;
    const status = this.statusOf(proposal);
    const readsAll = [...this.secrets].every(
      ([name, stored]) => mayRead(actor, name, stored) && mayDescribe(actor, name),
    );
    const forbidden = firstOf({
      "may not write": !has(actor, "write", folder),
      "review is denied": isDenied(actor, "review"),
      [status]: status !== "pending",
      "approver's Deny": edits.some((edit) => meetsDeny(actor, edit)),
      "approver's source": edits.some(addsSource) && !mayRead(actor, outside),
      "own proposal": actor === by && proposal.isInDoubt !== true,
      "same person": actor.person === by.person,
      ...this.#againstProposer(by, edits),
      "would not resolve": readsAll && this.#resolves([]) && !this.#resolves(edits),
    });
    const again = this.propose(by, edits);
    const stands = again.forbidden === undefined && again.isOwed && proposal.isInDoubt !== true;
    return { forbidden, isOwed: stands && isUnhindered(actor, edits) };
  }

  reject(actor: Actor, proposal: Proposed): Verdict {
    const isOwn = actor.person === proposal.by.person;
    return {
      forbidden: firstOf({ "may not write": !has(actor, "write", folder) }),
      isOwed: !isOwn && this.isOpen(proposal) && isUnhindered(actor, proposal.edits),
    };
  }

  withdraw(actor: Actor, proposal: Proposed): Verdict {
    const forbidden = firstOf({ "another's": actor.person !== proposal.by.person });
    return { forbidden, isOwed: this.isOpen(proposal) };
  }

  isOpen(proposal: Proposed): boolean {
    return this.statusOf(proposal) === "pending" && proposal.isInDoubt !== true;
  }

  #againstProposer(actor: Actor, edits: readonly Edit[]): Record<string, boolean> {
    return {
      "proposer is blocked": this.blocked.has(actor.person),
      "proposer's Deny": edits.some((edit) => meetsDeny(actor, edit)),
      "proposer's source": edits.some(addsSource) && !mayRead(actor, outside),
    };
  }

  #resolves(edits: readonly Edit[]): boolean {
    const after = new Map(this.secrets);
    for (const edit of edits) after.set(edit.name, edit.after);
    const refersTo = (target: string): boolean =>
      [...after.values()].some((each) => !each.isDeleted && each.value.includes(`:${target}}}`));
    return (
      !(refersTo("./A") && after.get(`${folder}A`)?.isDeleted === true) &&
      !(refersTo(outside) && after.get(definition)?.value === "{}")
    );
  }
}
