// Random command lines, each with what a user understands it to say.
import assert from "node:assert/strict";
import type { Random } from "../../nemesis/random.ts";
import type { Company, Person } from "./company.ts";
import { findRead, folders, listLevels, type Read, type State } from "./observe.ts";

export interface Command {
  readonly line: string;
  readonly stdin?: string;
  /** The secrets that it asks to replace or remove. A final slash names a whole folder. */
  readonly names?: readonly string[];
  /** The reads that it may end. */
  readonly mayEnd?: (read: Read) => boolean;
  /** The reads that must not happen once it has succeeded. */
  readonly denies?: (read: Read) => boolean;
  /** The service tokens that must never read again. */
  readonly endsTokens?: readonly string[];
  /** It removes the include that the environment gained last, which needs no override. */
  readonly undoesAddition?: boolean;
  /** It must succeed. */
  readonly isHarmless?: boolean;
  /** It may do what it can, and exit with 1 for the rest. */
  readonly mayBePartial?: boolean;
}

export interface Scene {
  readonly random: Random;
  readonly company: Company;
  readonly state: State;
  /** Earlier times, to which `restore` can return. */
  readonly times: readonly number[];
  /** Makes a new name or value unique. */
  readonly step: number;
}

/** Who acts on which environment, and on which of its own variables. */
interface Target extends Scene {
  readonly person: Person;
  readonly folder: string;
  readonly variable: string;
  readonly secret: string;
  readonly isOwner: boolean;
  /** The person may write the environment, and it starts for them. */
  readonly mayWrite: boolean;
}

type Kind = (target: Target) => Command | undefined | Promise<Command | undefined>;

function pick<Item>(random: Random, items: readonly Item[]): Item | undefined {
  return items[random.below(items.length)];
}

function listOwn({ stored }: State, folder: string): string[] {
  const secrets = stored.secrets.keys().filter((name) => name.startsWith(folder));
  return secrets
    .map((name) => name.slice(folder.length))
    .filter((name) => /^\w+$/.test(name))
    .toArray();
}

function listTokens({ readers }: Company, folder: string, name = ""): string[] {
  const isMatch = (key: string) => key.startsWith(`token ${name}`) && key.includes(` of ${folder}`);
  return readers.keys().filter(isMatch).toArray();
}

/** Holdfast cannot judge a typed password, so no command types a wrong one for the database. */
function chooseValue({ random, step, variable }: Target): string {
  return variable.startsWith("DATABASE_") || random.isTrue(0.3) ? "" : `value-${step}-text`;
}

function chooseReference({ random, state }: Target): string {
  const secret = pick(random, [
    ...state.stored.secrets.keys().filter((name) => /\/\w+$/.test(name)),
  ]);
  return random.one([
    `{{holdfast:${secret}}}`,
    "{{holdfast:./API_KEY}}",
    "{{holdfast:./MAIL_KEY}}",
  ]);
}

function removeFolder(line: string, folder: string, company: Company): Command {
  const mayEnd = (read: Read) => read.folder.startsWith(folder);
  return { line, names: [folder], mayEnd, endsTokens: listTokens(company, folder) };
}

const ordinaryWork: readonly Kind[] = [
  ({ folder, step, mayWrite }) => ({
    line: `set -e ${folder} NEW_${step}=value-${step}-text WORKERS_${step}=4`,
    isHarmless: mayWrite,
  }),
  ({ folder, step, mayWrite }) => ({
    line: `set -e ${folder} API_KEY=key-${step}-text`,
    names: [`${folder}API_KEY`],
    isHarmless: mayWrite,
  }),
  ({ folder, step, mayWrite }) => ({
    line: `import - -e ${folder} --format env`,
    stdin: `KEY_${step}=key-${step}-text\nURL_${step}=https://app:\${KEY_${step}}@127.0.0.1/\n`,
    isHarmless: mayWrite,
  }),
  ({ folder, step, mayWrite }) => ({
    line: `set -e ${folder} NEW_${step} --generate`,
    isHarmless: mayWrite,
  }),
];

const changesOfVariables: readonly Kind[] = [
  (it) => ({ line: `set -e ${it.folder} ${it.variable}=${chooseValue(it)}`, names: [it.secret] }),
  (it) => ({ line: `set -e ${it.folder} ${it.variable} --generate` }),
  (it) => ({ line: `set -e ${it.folder} LINK_${it.step}=${chooseReference(it)}` }),
  // GitHub reserves this prefix, so a sync cannot copy the variable.
  (it) => ({ line: `set -e ${it.folder} GITHUB_KEY_${it.step}=value-${it.step}-text` }),
  (it) => ({ line: `unset -e ${it.folder} ${it.variable}`, names: [it.secret] }),
  (it) => ({
    line: `import - -e ${it.folder} --format env --existing overwrite`,
    stdin: `${it.variable}=${chooseValue(it)}\nNEW_${it.step}=1\n`,
    names: [it.secret],
  }),
  ({ random, state, folder }) => {
    const source = random.one(folders);
    if (source === folder || !state.stored.environments.has(source)) return undefined;
    const variable = random.isTrue(0.5) ? pick(random, listOwn(state, source)) : undefined;
    if (variable === undefined) return { line: `promote ${source} ${folder}`, mayBePartial: true };
    return { line: `promote ${source} ${folder} ${variable}`, names: [folder + variable] };
  },
  ({ random, state, folder, variable, secret, step }) => {
    const name = random.isTrue(0.2) && variable !== "MAIL_KEY" ? "MAIL_KEY" : `RENAMED_${step}`;
    const links = state.stored.secrets.keys().filter((each) => {
      return state.stored.secrets.get(each)?.value.includes(`/${variable}`);
    });
    return { line: `rename ${variable} ${name} -e ${folder}`, names: [secret, ...links] };
  },
  async ({ random, company, folder }) => {
    const { client } = company.node;
    const history = await client.getEnvironmentHistory({ name: folder }).catch(() => undefined);
    const change = pick(random, history?.changes.slice(0, 4) ?? []);
    const names = change?.items.map(({ secret }) => String(secret)) ?? [];
    const mayEnd = (read: Read) =>
      read.folder === folder && names.includes(`${folder}.environment`);
    return change && { line: `undo ${change.changeId} -e ${folder}`, names, mayEnd };
  },
  ({ random, state, times, folder }) => {
    const time = new Date(Number(pick(random, times))).toISOString();
    const isRestored = (name: string) => !state.stored.secrets.get(name)?.isRotated;
    const names = [".environment", ...listOwn(state, folder)].map((name) => folder + name);
    const scope = random.one([`-e ${folder}`, `--prefix ${folder.slice(0, -1)}`]);
    return {
      line: `restore ${scope} --at ${time}`,
      names: names.filter(isRestored),
      mayBePartial: true,
    };
  },
];

const changesOfSecrets: readonly Kind[] = [
  (it) => ({
    line: `secret put ${it.secret} --value-stdin`,
    stdin: `${chooseValue(it)}\n`,
    names: [it.secret],
  }),
  ({ random, secret }) => {
    const name = random.one([secret, secret, "vendor/key"]);
    return { line: `secret delete ${name}`, names: [name] };
  },
  ({ secret }) => ({ line: `secret rollback ${secret}`, names: [secret] }),
];

/** These act on a rotated secret wherever it is, because chance alone would rarely meet one. */
function aroundRotation({ random, state, folder }: Target): Command | undefined {
  const rotated = state.stored.secrets
    .keys()
    .filter((name) => state.stored.secrets.get(name)?.isRotated);
  const secret = pick(random, [...rotated]);
  if (secret === undefined) return undefined;
  const home = secret.replace(/\w+$/, "");
  const url = findRead(state, "admin", home)?.variables["DATABASE_URL"];
  const rotate = { line: `secret rotate ${secret}`, names: [secret] };
  const rollback = { line: `secret rollback ${secret}`, names: [secret] };
  // A rotation finds only the copies that its caller may read, and the lead reads all of shop/.
  if (url === undefined || !folder.startsWith("shop/")) return random.one([rotate, rollback]);
  const paste = { line: `set -e ${folder} DATABASE_URL=${url}`, names: [`${folder}DATABASE_URL`] };
  return random.one<Command>([rotate, rotate, rotate, rollback, paste]);
}

const changesOfEnvironments: readonly Kind[] = [
  ({ random, state }) => {
    const folder = pick(
      random,
      folders.filter((each) => !state.stored.environments.has(each)),
    );
    const source = random.one(["common/base/", "shop/staging/"]);
    return folder && { line: `env create ${folder} --include ${source}` };
  },
  ({ random, folder }) => ({
    line: `env update ${folder} --include ${random.one(["common/base/", "shop/dev/", "vendor/"])}`,
    names: [`${folder}.environment`],
  }),
  ({ random, company, state, folder }) => {
    const source = pick(random, state.stored.environments.get(folder)?.includes ?? []);
    const line = `env update ${folder} --remove-include ${source}`;
    // Only a share that --share has made ends with its include.
    const isGranted = company.transcript.some((each) =>
      each.includes(`grant readers/${folder.slice(0, 10)}`),
    );
    const tokens = isGranted ? [] : listTokens(company, folder);
    const denies = (read: Read) => tokens.includes(read.reader) && read.folder === source;
    const lastUpdate = company.transcript.findLast(
      (each) => each.includes(`env update ${folder} `) && each.endsWith(" => 0"),
    );
    const undoesAddition = lastUpdate?.includes(` --include ${source}`) === true;
    const names = [`${folder}.environment`];
    return source === undefined ? undefined : { line, names, denies, undoesAddition };
  },
  ({ random, state, folder }) => {
    const secret = pick(random, state.stored.environments.get(folder)?.uses ?? []);
    return secret === undefined
      ? undefined
      : { line: `env update ${folder} --remove-use ${secret}` };
  },
  ({ random, company, folder }) => {
    const retired = random.one([folder, folder, "vendor/", "common/", "blog/"]);
    if (random.isTrue(0.5)) return removeFolder(`env delete ${folder}`, folder, company);
    return { ...removeFolder(`retire ${retired}`, retired, company), mayBePartial: true };
  },
];

const changesOfAccess: readonly Kind[] = [
  ({ random, folder, isOwner }) => ({
    line: `access grant user/developer ${random.one(["read", "write"])} ${folder}`,
    isHarmless: isOwner,
  }),
  ({ random, folder }) => {
    const prefix = random.one([folder, folder, folder, "shop/"]);
    return {
      line: `access revoke user/developer ${prefix}`,
      mayEnd: ({ reader }) => reader === "developer",
      denies: (read) => read.reader === "developer" && read.folder.startsWith(prefix),
      mayBePartial: true,
    };
  },
  ({ folder, step, isOwner }) => ({
    line: `token create job${step}x -e ${folder}`,
    isHarmless: isOwner,
  }),
  ({ random, company, state, folder, isOwner }) => {
    const token = pick(
      random,
      state.stored.tokens.filter((each) => each.folder === folder),
    );
    if (token === undefined) return undefined;
    const named = `${token.name} -e ${folder}`;
    const endsTokens = listTokens(company, folder, token.name);
    return random.one<Command>([
      { line: `token renew ${named}`, isHarmless: isOwner },
      { line: `token renew ${named} --overlap 0s`, endsTokens, isHarmless: isOwner },
      { line: `token revoke ${named}`, endsTokens, isHarmless: isOwner },
    ]);
  },
  ({ state }) => {
    const [sync] = state.stored.syncs;
    const line = `sync ${sync?.isPaused ? "resume" : "pause"} copy -e ${sync?.folder}`;
    return sync && { line, mayBePartial: sync.isPaused };
  },
];

const kinds: readonly Kind[] = [
  ...ordinaryWork,
  ...changesOfVariables,
  ...changesOfVariables,
  ...changesOfSecrets,
  ...changesOfEnvironments,
  ...changesOfAccess,
  ...Array.from({ length: 5 }, () => aroundRotation),
];

export async function chooseCommand(scene: Scene): Promise<[Person, Command]> {
  const { random, state } = scene;
  const defined = [...state.stored.environments.keys()];
  // The environment with the sync and the login has the most to lose.
  const home = random.isTrue(0.3) ? state.stored.syncs[0]?.folder : undefined;
  const folder = home ?? pick(random, defined);
  assert.ok(folder !== undefined, "An environment is left");
  const levelsOf = (person: Person) => listLevels(state.stored, `user/${person}`, folder);
  const people = (["admin", "lead", "developer"] as const).filter(
    (each) => levelsOf(each).length > 0 || random.isTrue(0.1),
  );
  const person = pick(random, people) ?? "admin";
  const isOwner = levelsOf(person).includes("own");
  const isWriter = isOwner || levelsOf(person).includes("write");
  const mayWrite = isWriter && findRead(state, person, folder) !== undefined;
  const variable = pick(random, listOwn(state, folder)) ?? "API_KEY";
  const target = {
    ...scene,
    person,
    folder,
    variable,
    secret: folder + variable,
    isOwner,
    mayWrite,
  };
  const command = await pick(random, kinds)?.(target);
  return command ? [person, command] : await chooseCommand(scene);
}
