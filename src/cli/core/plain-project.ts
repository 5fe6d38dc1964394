// A project file in the layout that `holdfast setup` writes. Loading the YAML parser
// and the schema would take a quarter of the time of `holdfast run`, so this layout needs neither.

export interface FolderProject {
  readonly version: 2;
  readonly default?: string | undefined;
  /** A path below the project's folder. */
  readonly overrides?: string | undefined;
  /** Each folder has its final slash. */
  readonly environments: Readonly<Record<string, readonly string[]>>;
}

/** Its environments are those that the server has defined in the application's folder. */
export interface ApplicationProject extends Pick<FolderProject, "default" | "overrides"> {
  readonly version: 3;
  /** With its final slash. */
  readonly application: string;
  /** The console's address. */
  readonly server?: string | undefined;
}

export const maxEntries = 100;

export function isEnvironmentName(text: string): boolean {
  return /^[A-Za-z\d][\w.-]{0,63}$/.test(text);
}

const address = String.raw`https://(?:[A-Za-z\d.-]{1,253}|\[[\da-f:]{2,39}\])(?::\d{1,5})?/?`;
const serverLine = new RegExp(String.raw`^server: +(["']?)(${address})\1(?: +#| *$)`, "m");

/** Any command may need it, so it has a form that can be found without the YAML parser. */
export function serverIn(text: string): string | undefined {
  const [, , server = ""] = serverLine.exec(text) ?? [];
  return URL.canParse(server) ? server : undefined;
}

const name = String.raw`(?!(?:true|false|null)\b)[a-z][\w.-]{0,63}`;
const folder = String.raw`\w[\w/.-]{0,499}/`;
const layout = new RegExp(
  String.raw`^version: 2\n(?:default: (${name})\n)?(?:overrides: (\.env[\w.-]{0,64})\n)?` +
    String.raw`environments:\n((?:  ${name}: (?:${folder}|\[${folder}(?:, ${folder}){0,9}\])\n)+)$`,
);
const applicationLayout = new RegExp(
  String.raw`^version: 3\napplication: (?<application>${folder})\n(?:default: (?<default>${name})\n)?` +
    String.raw`(?:overrides: (?<overrides>\.env[\w.-]{0,64})\n)?(?:server: (?<server>${address})\n)?$`,
);

/** Undefined for any other text, valid or not: `parseProject` decides that. */
export function plainProject(text: string): FolderProject | ApplicationProject | undefined {
  // Removing comments takes time in the square of a line's length.
  if (text.split("\n").some(({ length }) => length > 300)) return undefined;
  const bare = text.replace(/(?:^| +)#[ -~]*$/gm, "").replace(/^\n/gm, "");
  const { application, ...rest } = applicationLayout.exec(bare)?.groups ?? {};
  if (application === undefined) return folderProject(bare);
  const given = Object.fromEntries(Object.entries(rest).filter(([, value]) => Boolean(value)));
  return given["server"] === serverIn(text) ? { version: 3, application, ...given } : undefined;
}

function folderProject(bare: string): FolderProject | undefined {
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
