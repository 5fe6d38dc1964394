// Finds the person, user, role or group that an address or a name without its kind stands for.
import { findByBareName } from "../../features/grants/shared/bare-names.ts";
import { Argument, type Command } from "commander";
import { closestWord } from "../../base/closest-word.ts";
import type { HoldfastClient } from "../../client/client.ts";
import { allPages } from "./connection.ts";
import { CommandFailure, isCallError, unlessDenied } from "./errors.ts";
import { holderKinds, isBare, parametersOf } from "./parameters.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";

/** The parameters of the command's action, with every name in full. */
export async function withFullNames(client: HoldfastClient, self: Command): Promise<unknown[]> {
  const known = await knownHolders(client);
  const args = [...(self.processedArgs as unknown[])];
  for (const [at, { declared, kind, values }] of parametersOf(self).entries()) {
    if (!(kind in holderKinds) || values.length === 0) continue;
    const names = values.map((name) => (isBare(name) ? fullName(name, kind, known, self) : name));
    const value = declared.variadic ? names : names[0];
    if (declared instanceof Argument) args[at] = value;
    else self.setOptionValue(declared.attributeName(), value);
  }
  return [...args, self.opts(), self];
}

/** Throws `entity_not_found`, if the caller may know. For a call that accepts any name. */
export async function requireHolder(client: HoldfastClient, name: string): Promise<void> {
  if (/^(?:user|role)\//.test(name)) {
    await unlessDenied(client.describePrincipal({ principal: name }));
  } else if (name.startsWith("group/")) await unlessDenied(client.describeGroup({ group: name }));
  else if (/^[^:/]+:person\//.test(name)) {
    const { unmatched } = (await unlessDenied(client.listPeople({ who: name }))) ?? {};
    if (unmatched !== undefined) throw new CommandFailure("entity_not_found", unmatched, "");
  }
}

export interface KnownHolders {
  readonly names: readonly string[];
  /** Those through which people sign in. */
  readonly providers: readonly string[];
  /** Whether the caller may list users and roles. */
  readonly seesAll: boolean;
}

/** Whatever the caller may list. The manager of a folder knows those who have a grant on it. */
export async function knownHolders(client: HoldfastClient): Promise<KnownHolders> {
  const lists = await Promise.all(
    [
      allPages("principals", (nextToken) => client.listPrincipals({ nextToken })).then((all) =>
        all.principals.map(({ principal }) => principal),
      ),
      allPages("groups", (nextToken) => client.listGroups({ nextToken })).then((all) =>
        all.groups.map(({ group }) => group),
      ),
      allPages("people", (nextToken) => client.listPeople({ nextToken })).then((all) =>
        all.people.flatMap(({ who, groups }) => [who, ...groups]),
      ),
      client.whoAmI({ includeAccess: true }).then(({ access }) => [access?.holder]),
      allPages("grants", (nextToken) => client.listGrants({ nextToken })).then((all) =>
        all.grants.map(({ holder }) => holder),
      ),
    ].map((list) => list.catch(noneIfDenied)),
  );
  const names = [...new Set(lists.flat())].filter((name) => name !== undefined);
  const providers = names.flatMap((name) => /^([^:/]+):/.exec(name)?.[1] ?? []);
  return { names, providers: [...new Set(providers)], seesAll: (lists[0] ?? []).length > 0 };
}

function noneIfDenied(error: unknown): never[] {
  if (isCallError(error) && error.code === "access_denied") return [];
  throw error;
}

export function namesOfKind(placeholder: string, { names }: KnownHolders): string[] {
  return names.filter((name) => {
    const kind = name.slice(0, name.indexOf("/")).replace(/.*:group/, "provider group");
    return holderKinds[placeholder]?.includes(kind.replace(/.*:/, ""));
  });
}

function fullName(bare: string, placeholder: string, known: KnownHolders, self: Command): string {
  const candidates = namesOfKind(placeholder, known);
  const tail = (name: string): string => name.slice(name.indexOf("/") + 1);
  const isAddress = bare.includes("@");
  const [first, ...others] = findByBareName(bare, candidates);
  if (others.length > 0) {
    const hint = `Write ${[first, ...others].join(" or ")}.`;
    throw new CommandFailure("validation_failed", `${bare} is ambiguous`, hint);
  }
  if (first !== undefined) return first;
  const kinds = holderKinds[placeholder] ?? [];
  const [provider = "PROVIDER", second] = known.providers;
  // Someone may get a grant before their first sign-in. The region warns of that, and names a
  // colleague whose address is similar.
  const isNewPerson = isAddress && kinds.includes("person");
  if (isNewPerson && known.providers.length === 1) return `${provider}:person/${bare}`;
  // An owner cannot list a group's members. A question changes nothing, so a guess does no harm.
  if (self.name() === "can" && !known.seesAll && !isAddress) return `user/${bare}`;
  const source = second === undefined ? provider : "PROVIDER";
  const forms = kinds
    .map((kind) => kind.replace("provider ", `${source}:`).replace("person", `${source}:person`))
    .map((kind) => `${kind}/${bare}`);
  const near = closestWord(bare, candidates.map(tail));
  const meant = candidates.filter((name) => tail(name) === near);
  const adding = ` To add a user, run ${quotedCommand("access create", `user/${bare}`)}.`;
  throw new CommandFailure(
    "entity_not_found",
    `Nobody whom you may list is named ${bare}`,
    `${meant.length === 0 ? "" : `Did you mean ${meant.join(" or ")}? `}Write the full name, such as ${forms.join(" or ")}.${known.seesAll ? adding : ""}`,
  );
}
