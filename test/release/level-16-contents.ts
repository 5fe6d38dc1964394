// What the fixture of 0.6.0 has: a region with a standby, defined environments, a proposal in each
// common state, a project of version 3 and an offline copy.
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { startNode } from "./initialized-node.ts";
import { libfaketime } from "./level-15-contents.ts";
import { primaryRegion, replicaRegion } from "./observations.ts";
import { observeProject, outputOf, writeProject } from "./project-contents.ts";

/** The regions and the offline copy store addresses, so no other test listens on these. */
const places = {
  node: { region: primaryRegion, host: "127.0.216.1" },
  standby: { region: replicaRegion, host: "127.0.216.2" },
  lost: { region: "ap-south-1", host: "127.0.216.4" },
};

type Place = keyof typeof places;

/** Proposals and copies expire in a week, so every process runs as if it were `time`. */
export class Site {
  readonly #cli: string;
  readonly #folder: string;
  readonly #environment: Readonly<Record<string, string>>;

  constructor(cli: string, folder: string, time: number) {
    [this.#cli, this.#folder] = [cli, folder];
    this.#environment = {
      LD_PRELOAD: libfaketime(),
      FAKETIME: `-${Math.floor((Date.now() - time) / 1_000)}`,
      FAKETIME_DONT_FAKE_MONOTONIC: "1",
      XDG_CONFIG_HOME: join(folder, "config"),
    };
  }

  start(
    place: Place,
    args = ["init", "--region", places[place].region],
    directory: string = place,
  ) {
    const all = [...args, "--advertise", places[place].host];
    return startNode(this.#cli, join(this.#folder, directory), all, this.#environment);
  }

  project(more: Readonly<Record<string, string>> = {}) {
    return { cli: this.#cli, folder: this.#folder, environment: { ...this.#environment, ...more } };
  }

  configure(place: Place, settings: object): void {
    const file = join(place, "config.json");
    const stored = JSON.parse(readFileSync(join(this.#folder, file), "utf8")) as object;
    this.write(file, JSON.stringify({ ...stored, ...settings }));
  }

  write(file: string, text: string): void {
    writeFileSync(join(this.#folder, file), text);
  }

  holdfast(line: string, more: Readonly<Record<string, string>> = {}, input = ""): Promise<string> {
    return outputOf(this.project(more), line.split(" "), input);
  }

  async json(line: string, more: Readonly<Record<string, string>> = {}) {
    return JSON.parse(await this.holdfast(`-o json ${line}`, more)) as Record<string, unknown>;
  }
}

/** Returns what it then observed, with the ID of the proposal that is still pending. */
export async function writeLevel16(site: Site): Promise<object> {
  await using node = await site.start("node");
  await using standby = await site.start("standby");
  await site.holdfast("login", node.environment());
  await writeProject(site.project());
  await site.holdfast("setup cafe --yes");
  await site.holdfast("env update dev --offline 7d --yes");
  await site.holdfast("access create user/dana");
  await site.holdfast("access grant user/dana list cafe/prod/ --with-sources");
  const invitation = await site.holdfast("region invite --standby");
  await site.holdfast(`region join ${invitation.trim()} --yes`, standby.environment());
  const { HOLDFAST_TOKEN = "" } = node.environment();
  await site.holdfast("login --profile standby", { ...standby.environment(), HOLDFAST_TOKEN });
  await site.holdfast("login --profile default", node.environment());

  const { Token } = await site.json("access token create user/dana");
  const dana = { ...node.environment(), HOLDFAST_TOKEN: String(Token) };
  const propose = async (variable: string): Promise<string> => {
    const line = `set -e prod ${variable} --propose --reason Release --yes`;
    const printed = await site.holdfast(line, dana);
    return /proposal approve (\S+)/.exec(printed)?.[1] ?? assert.fail(printed);
  };
  await site.holdfast(`proposal approve ${await propose("MAPS_KEY=approved")}`);
  await site.holdfast(`proposal reject ${await propose("MAPS_KEY=rejected")} --reason No`);
  const pending = await propose("MAPS_KEY=pending");
  await site.holdfast("backup create backup.hfb");
  const proposals = await site.json("proposal list --all");
  return { pending, proposals, served: await observeEnvironments(site) };
}

export async function observeEnvironments(site: Site) {
  // The day of the last read changes with this very observation.
  const listed = JSON.stringify(await site.json("env list"), (key, value: unknown) =>
    key === "LastRead" ? undefined : value,
  );
  return {
    variables: await observeProject(site.project()),
    definitions: JSON.parse(listed) as unknown,
    history: await site.json("history MAPS_KEY -e prod"),
  };
}
