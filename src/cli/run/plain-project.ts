// A project file of version 2 in the layout that `holdfast setup` writes. Loading the YAML parser
// and the schema would take a quarter of the time of `holdfast run`, so this layout needs neither.

export interface FolderProject {
  readonly version: 2;
  readonly default?: string | undefined;
  /** A path below the project's folder. */
  readonly overrides?: string | undefined;
  /** Each folder has its final slash. */
  readonly environments: Readonly<Record<string, readonly string[]>>;
}

export const maxEntries = 100;

const name = String.raw`(?!(?:true|false|null)\b)[a-z][\w.-]{0,63}`;
const folder = String.raw`\w[\w/.-]{0,499}/`;
const layout = new RegExp(
  String.raw`^version: 2\n(?:default: (${name})\n)?(?:overrides: (\.env[\w.-]{0,64})\n)?` +
    String.raw`environments:\n((?:  ${name}: (?:${folder}|\[${folder}(?:, ${folder}){0,9}\])\n)+)$`,
);

/** Undefined for any other text, valid or not: `parseProject` decides that. */
export function plainProject(text: string): FolderProject | undefined {
  const bare = text.replace(/(?:^| +)#[ -~]*$/gm, "").replace(/^\n/gm, "");
  const [, chosen, overrides, list] = layout.exec(bare) ?? [];
  const entries = Array.from(
    list?.matchAll(/(\S+): \[?([^\]\n]+)/g) ?? [],
    ([, key = "", all]) => [key, all?.split(", ") ?? []] as const,
  );
  const names = new Set(entries.map(([key]) => key));
  const isValid = names.size === entries.length && (chosen === undefined || names.has(chosen));
  if (!isValid || names.size === 0 || names.size > maxEntries) return undefined;
  return {
    version: 2,
    ...(chosen !== undefined && { default: chosen }),
    ...(overrides !== undefined && { overrides }),
    environments: Object.fromEntries(entries),
  };
}
