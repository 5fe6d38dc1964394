// What the fixture of 0.6.0 has: a region with a standby, defined environments, a proposal in each
// common state, a project of version 3 and an offline copy.
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { startNode } from "./initialized-node.ts";
import { libfaketime } from "./level-15-contents.ts";
import { primaryRegion, replicaRegion } from "./observations.ts";
import { declareReferences, observeProject, outputOf } from "./project-contents.ts";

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

export async function observeEnvironments(site: Site) {
  // The day of the last read changes with this very observation.
  const listed = JSON.stringify(await site.json("env list"), (key, value: unknown) =>
    key === "LastRead" ? undefined : value,
  );
  await declareReferences(site.project());
  return {
    variables: await observeProject(site.project()),
    definitions: JSON.parse(listed) as unknown,
    history: await site.json("secret history cafe/prod/MAPS_KEY"),
  };
}
