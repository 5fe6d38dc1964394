// A naive model of grants and shares. It imports nothing from the product, and caches nothing.

export const levels = ["list", "read", "write", "manage"] as const;
export type Level = (typeof levels)[number];

/** `shop/production/` begins like `shop/prod/`, and is not inside it. */
export const folders = [
  ...["shop/", "shop/prod/", "shop/prod/pci/", "shop/production/"],
  ...["lib/", "lib/prod/", "base/"],
];
/** Every folder has a secret of its own, so two prefixes overlap only if they share a secret. */
export const secrets = [...folders.map((each) => `${each}db`), "lib/db2"];

export interface Gift {
  readonly holder: string;
  readonly level: Level;
  /** A folder, a secret's name, or `*`. */
  readonly prefix: string;
  readonly except?: readonly string[];
}

export interface Grant extends Gift {
  /** When it expires, in the seconds of `ShareModel.now`. */
  readonly until: number;
  readonly requestId?: string;
}

export interface Member {
  readonly who: string;
  readonly groups: readonly string[];
  /** A Deny or a boundary keeps the member from reading, giving or at all using these secrets. */
  readonly limit?: {
    readonly secrets: readonly string[];
    readonly of: "values" | "giving" | "everything";
  };
  readonly hasBoundary?: boolean;
  readonly isAdministrator?: boolean;
  /** The folder whose values a policy lets the member read. */
  readonly readsByPolicy?: string;
}

export function contains(outer: string, inner: string): boolean {
  return outer === "*" || outer === inner || (outer.endsWith("/") && inner.startsWith(outer));
}

const reaches = ({ prefix, except = [] }: Gift, name: string): boolean =>
  contains(prefix, name) && !except.some((each) => contains(each, name));
const includes = (level: Level, other: Level): boolean =>
  levels.indexOf(level) >= levels.indexOf(other);
const opens = (gifts: readonly Gift[], level: Level, secret: string): boolean =>
  gifts.some((each) => includes(each.level, level) && reaches(each, secret));

export const isShare = ({ holder }: Gift): boolean => holder.startsWith("readers/");
const folderOf = (share: Gift): string => share.holder.slice("readers/".length);

export class ShareModel {
  now = 0;
  /** The stored grants that are in force, shares included. */
  grants: readonly Grant[] = [];
  /** The approval rules by folder and level. A rule's holder may break the glass. */
  readonly rules = new Map<string, Gift>();

  put(grant: Grant): void {
    this.remove(
      ({ holder, prefix, until, requestId }) =>
        holder === grant.holder &&
        prefix === grant.prefix &&
        (requestId ?? grant.requestId) === undefined &&
        (grant.until === Infinity || until < Infinity),
    );
    this.grants = [...this.grants, grant];
  }

  remove(isMeant: (grant: Grant) => boolean): void {
    this.grants = this.grants.filter((each) => !isMeant(each));
  }

  /** A requested grant leaves out the inner folders that have rules of their own. */
  exceptionsOf(prefix: string): readonly string[] {
    const ruled = [...this.rules.values()].map((each) => each.prefix);
    return ruled.filter((each) => each !== prefix && contains(prefix, each));
  }

  /** How the member comes to have the level on the secret, or why they do not. */
  access(member: Member, level: Level, secret: string) {
    const { limit, readsByPolicy = "" } = member;
    const own = this.#grantsOf(member);
    const isDerived = own.some((each) => opens(this.#derived(each), level, secret));
    const applies = limit?.of === "everything" || (limit?.of === "values" && level === "read");
    if (applies && limit.secrets.includes(secret)) {
      return isDerived ? "no: limit on a source" : "no";
    }
    if (opens(own, level, secret)) return "yes";
    if (level === "read" && contains(readsByPolicy, secret)) return "yes";
    return isDerived ? "yes: derived" : "no";
  }

  /** The holders who would get the level on the secret by breaking the glass on some folder. */
  glassBreakers(level: Level, secret: string): readonly string[] {
    const isOpening = (rule: Gift, prefix: string): boolean => {
      const gift = { ...rule, prefix, except: this.exceptionsOf(prefix) };
      const applies = reaches({ ...rule, except: this.exceptionsOf(rule.prefix) }, prefix);
      return applies && opens([gift, ...this.#derived(gift)], level, secret);
    };
    return [...this.rules.values()]
      .filter((rule) => folders.some((prefix) => isOpening(rule, prefix)))
      .map(({ holder }) => holder);
  }

  /** Whether the member may make a grant or a share. A rule is a permanent grant to anyone. */
  giving(member: Member, grant: Grant): string {
    if (isShare(grant) && includes(grant.level, "write")) return "no: level";
    if (isShare(grant) && contains(folderOf(grant), grant.prefix)) return "no: own folder";
    if (member.isAdministrator) return "yes: administrator";
    const managed = this.#grantsOf(member).filter(
      ({ level, prefix, requestId }) =>
        level === "manage" && requestId === undefined && contains(prefix, grant.prefix),
    );
    if (managed.length === 0 || member.hasBoundary) return "no";
    const needed = isShare(grant) ? Infinity : grant.until;
    if (managed.every(({ until }) => until < needed)) return "no: temporary manager";
    return this.approving(member, grant);
  }

  approving({ who, limit }: Member, gift: Gift): string {
    const level = limit?.of === "values" ? "read" : "list";
    const isLimited = (gifts: readonly Gift[]) =>
      limit?.secrets.some((secret) => opens(gifts, level, secret));
    if (gift.holder === who) return "no";
    if (isLimited([gift])) return "no: limit";
    if (!isLimited(this.#derived(gift))) return "yes";
    return isShare(gift) ? "yes: limit further down a chain" : "no: limit on a source";
  }

  #grantsOf({ who, groups }: Member): readonly Grant[] {
    return this.grants.filter(({ holder }) => holder === who || groups.includes(holder));
  }

  #derived(parent: Gift): readonly Gift[] {
    return this.grants
      .filter((each) => isShare(each) && reaches(parent, folderOf(each)))
      .map(({ level, prefix }) => ({
        ...parent,
        prefix,
        level: includes(parent.level, level) ? level : parent.level,
      }));
  }
}
