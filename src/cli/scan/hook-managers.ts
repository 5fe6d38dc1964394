// Recognizes the programs that own a repository's hooks. Each writes the hook again whenever it is
// installed, so a line that is added there does not last. A fresh clone has only their settings.
import { existsSync } from "node:fs";
import { join } from "node:path";
import { textIfRegular } from "../../base/followed-file.ts";
import { isObject, jsonIfAny } from "../../base/json-object.ts";
import { parseYaml } from "../../base/yaml-text.ts";
import { attempt } from "../core/attempt.ts";

export interface Manager {
  /** Of its command, and of its npm package if it has one. */
  readonly name: string;
  /** Where its settings may be. The first is the usual one. */
  readonly files: readonly string[];
  /** The YAML that makes it run a shell command before each commit. */
  readonly settings?: (command: string) => object;
}

const managers: readonly Manager[] = [
  {
    name: "lefthook",
    files: ["lefthook", ".lefthook", ".config/lefthook", "lefthook-local"].flatMap((name) =>
      ["yml", "yaml", "toml", "json", "jsonc"].map((type) => `${name}.${type}`),
    ),
    settings: (run) => ({ "pre-commit": { commands: { holdfast: { run } } } }),
  },
  {
    name: "pre-commit",
    files: [".pre-commit-config.yaml"],
    settings: (command) => {
      const hook = { id: "holdfast", name: "holdfast", language: "system", entry: "sh -c" };
      // Without "verbose", it would hide the notice that nothing was scanned.
      const options = { args: [command], pass_filenames: false, always_run: true, verbose: true };
      return { repos: [{ repo: "local", hooks: [{ ...hook, ...options }] }] };
    },
  },
  { name: "husky", files: [".husky/pre-commit", ".husky"] },
  { name: "simple-git-hooks", files: [".simple-git-hooks.json"] },
  { name: "overcommit", files: [".overcommit.yml"] },
];

/** The managers that have a file or a package in one of the folders. */
export function managersIn(folders: readonly string[]): (Manager & { readonly file: string })[] {
  return folders.flatMap((folder) => {
    const manifest = join(folder, "package.json");
    const json = jsonIfAny(attempt(() => textIfRegular(manifest)) ?? "");
    const sections = isObject(json) ? [json, json["devDependencies"], json["dependencies"]] : [];
    return managers.flatMap((manager) => {
      const files = manager.files.map((each) => join(folder, each));
      const section = sections.find((each) => isObject(each) && manager.name in each);
      const file = files.find((each) => existsSync(each));
      if (file !== undefined) return { ...manager, file };
      if (section === undefined) return [];
      return section === json
        ? { name: manager.name, files: [], file: manifest }
        : { ...manager, file: files[0] ?? manifest };
    });
  });
}

/** Whether the file has these settings, and none that could keep them from running. */
export function hasSettings(file: string, settings: object, keys = conditions): boolean {
  return includes(
    attempt(() => parseYaml(textIfRegular(file) ?? "").content),
    settings,
    keys,
  );
}

/** The keys that could keep the settings from running, if the file has the settings. */
export function conditionsOn(file: string, settings: object): string[] {
  if (!hasSettings(file, settings, [])) return [];
  return conditions.filter((key) => !hasSettings(file, settings, [key]));
}

/** Lefthook merges a personal file into the team's. Returns it if it may skip the scan. */
export function overrideOf(file: string): string | undefined {
  const local = file.replace(/(?<=lefthook)(?=\.\w+$)/, "-local");
  const content =
    local === file ? undefined : attempt(() => parseYaml(textIfRegular(local) ?? "").content);
  let level: unknown = content;
  for (const key of ["pre-commit", "commands", "holdfast"]) {
    level = isObject(level) ? level[key] : undefined;
    if (isObject(level) && (key === "holdfast" || !includes(level, {}))) return local;
  }
  return undefined;
}

const conditions = [
  "skip",
  "only",
  "glob",
  "files",
  "root",
  "exclude_tags",
  "stages",
  "default_stages",
];

function maySkip(key: string, value: unknown): boolean {
  if (value === undefined || (key === "skip" && value === false)) return false;
  const stages: unknown[] = key.endsWith("stages") && Array.isArray(value) ? value : [];
  return !stages.includes("commit") && !stages.includes("pre-commit");
}

function includes(whole: unknown, part: unknown, keys = conditions): boolean {
  if (Array.isArray(whole) && Array.isArray(part)) {
    return part.every((item) => whole.some((each) => includes(each, item, keys)));
  }
  if (!isObject(whole) || !isObject(part)) return whole === part;
  if (keys.some((key) => maySkip(key, whole[key]))) return false;
  return Object.entries(part).every(([key, value]) => includes(whole[key], value, keys));
}
