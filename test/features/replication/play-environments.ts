// The environments of a standby's play, and the random edits that clients make to them.
import { RefusedError } from "../../../src/contract/errors/errors.ts";
import type { Chance } from "../../simulation/chance.ts";
import type { RegionInProcess } from "./region-in-process.ts";

/** Stored values by secret name. A deleted or absent secret has the value undefined. */
export type Values = Readonly<Record<string, string | undefined>>;

export const defined = ["shop/prod/", "shop/dev/"];
export const prefixes = [...defined, "shared/", "keys/"];

const definition = (...include: string[]) => JSON.stringify({ include, uses: ["keys/K"] });
const variables = [...defined, "shared/"].flatMap((folder) =>
  ["A", "B", "C"].map((name) => folder + name),
);

/** `shop/dev/` keeps its definition, so every secret always reaches a defined environment. */
export const firstValues: Values = {
  "keys/K": "k",
  "shared/A": "a",
  "shared/B": "b",
  "shop/prod/A": "p",
  "shop/prod/URL": "{{holdfast:./A}}",
  "shop/prod/.environment": definition("shared/"),
  "shop/dev/.environment": definition("shared/"),
};
export const names = [...new Set([...Object.keys(firstValues), ...variables])];

/** Returns each kind of edit that is possible. An edit may break an environment. */
export function editsOf(chance: Chance, now: Values, value: string): Record<string, Values> {
  const used = chance.pick([...variables.filter((name) => now[name]), "keys/K"]);
  const free = variables.filter((name) => !now[name]);
  const referring = (target: string) => ({ "shop/prod/URL": `${value}{{holdfast:${target}}}` });
  const target = used === "keys/K" ? used : `./${used.at(-1)}`;
  const renamed = free.find((name) => name.startsWith(used.slice(0, -1)));
  const include = now["shop/prod/.environment"] === definition() ? ["shared/"] : [];
  return {
    update: { [used]: value },
    batch: { [used]: value, [chance.pick(variables)]: value },
    reference: referring(target),
    include: { "shop/prod/.environment": definition(...include) },
    ...(now[used] && { deletion: { [used]: undefined } }),
    ...(free.length > 0 && { creation: { [chance.pick(free)]: value } }),
    ...(renamed && {
      rename: { [used]: undefined, [renamed]: value, ...referring(`./${renamed.at(-1)}`) },
    }),
  };
}

export function changesFor({ group }: RegionInProcess, edit: Values) {
  return Object.entries(edit).map(([name, secretString]) => {
    if (secretString === undefined) return { name, action: "delete" as const };
    const secret = group.view.secret(name);
    const isNewDefinition = secret === undefined && name.endsWith(".environment");
    return {
      name,
      action: secret ? ("update" as const) : ("create" as const),
      versions: [{ secretString }],
      ...(secret?.deletion && { restore: true }),
      ...(isNewDefinition && { tags: [{ key: "holdfast:environment", value: "" }] }),
    };
  });
}

export async function storedIn(region: RegionInProcess): Promise<Values> {
  const values: Record<string, string | undefined> = {};
  for (const name of names) {
    const secret = region.group.view.secret(name);
    if (secret && !secret.deletion) values[name] = await region.value(name);
  }
  return values;
}

/** Returns the resolved variables as text, or the code of the error. */
export async function resolvedIn(region: RegionInProcess, folder: string): Promise<string> {
  try {
    const read = await region.call("GetEnvironment", { name: folder, folders: [folder] });
    return textOf(Object.fromEntries(read.variables?.map((v) => [v.name ?? "", v.value]) ?? []));
  } catch (error) {
    if (error instanceof RefusedError) return error.refusal.code;
    throw error;
  }
}

export function textOf(values: Values): string {
  const live = Object.entries(values).flatMap(([name, value]) => (value ? `${name}=${value}` : []));
  return live.sort().join(" ");
}
