// The setting of month.slow.test.ts: two regions behind one address, an identity provider, a CI
// platform, and a shell for each person.
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { connect, createServer, type Socket } from "node:net";
import { dirname, join } from "node:path";
import { pipeline } from "node:stream";
import { readEnvFile } from "../../cluster/local/env-file.ts";
import type { HoldfastClient } from "../../src/client/client.ts";
import { Background } from "../cli/background.ts";
import type { ScriptedProvider } from "../support/scripted-provider.ts";
import { ownHost } from "./initialized-node.ts";
import type { ReleasedBuild } from "./released-build.ts";

export const [us, eu] = ["us-east-1", "eu-west-1"] as const;
export type Region = typeof us | typeof eu;
/** The primary region's further sites. Its first node has the region's name. */
export type Site = "ohio" | "oregon";
export type Variables = Record<string, string>;
type Installable = Pick<ReleasedBuild, "cli" | "HoldfastClient">;

const hosts = {
  [us]: ownHost(31),
  [eu]: ownHost(32),
  public: ownHost(33),
  ohio: ownHost(34),
  oregon: ownHost(35),
};
export const publicUrl = `https://${hosts.public}:7401`;

export class Company implements AsyncDisposable {
  /** The `holdfast` that everyone has installed: a script for Node.js, or an executable. */
  command: string;
  /** The client library of the services. */
  Client: typeof HoldfastClient;
  readonly nodes = new Map<Region | Site, Background>();
  readonly #home: string;
  readonly #sockets = new Set<Socket>();
  readonly #sites = new Set<Site>();
  #target: Region = us;
  /** Stands for the DNS name that people and applications use. */
  readonly #forwarders = [7400, 7401].map((port) =>
    createServer((socket) => {
      this.#sockets.add(socket);
      pipeline(socket, connect(port, this.#balanced(this.#target)), socket, () => {
        this.#sockets.delete(socket);
      });
    }).listen(port, hosts.public),
  );

  constructor(home: string, release: Installable) {
    this.#home = home;
    this.command = release.cli;
    this.Client = release.HoldfastClient;
  }

  install(release: Installable): void {
    this.command = release.cli;
    this.Client = release.HoldfastClient;
  }

  get #program(): readonly [string, ...string[]] {
    return this.command.endsWith(".js") ? [process.execPath, this.command] : [this.command];
  }

  /** The installed command, as a line of shell begins with it. */
  get quotedCommand(): string {
    return this.#program.map((word) => `'${word}'`).join(" ");
  }

  pathOf(file: string): string {
    return join(this.#home, file);
  }

  read(file: string): string {
    return readFileSync(join(this.#home, file), "utf8");
  }

  write(file: string, text: string): void {
    mkdirSync(dirname(join(this.#home, file)), { recursive: true });
    writeFileSync(join(this.#home, file), text);
  }

  async createRegions(): Promise<void> {
    const created = [us, eu].map(async (region) => {
      await this.start(region);
      await this.stop(region, "SIGTERM");
      // The providers serve plain HTTP on loopback.
      this.configure(region, { console: { url: publicUrl }, rotation: { plainOnLoopback: true } });
      await this.start(region);
      return this.read(`${region}/tls/ca.pem`);
    });
    this.write("cas.pem", (await Promise.all(created)).join(""));
  }

  configure(region: Region | Site, settings: object): void {
    const stored = JSON.parse(this.read(`${region}/config.json`)) as object;
    this.write(`${region}/config.json`, JSON.stringify({ ...stored, ...settings }));
  }

  start(region: Region): Promise<void> {
    return this.#serve(region, `init --region ${region} --host-name ${hosts.public}`);
  }

  async addSite(site: Site, token: string, settings: object): Promise<void> {
    this.#sites.add(site);
    await this.#serve(site, `join ${token} --site ${site} --key-file ${site}-keys/unseal.key`);
    await this.stop(site, "SIGTERM");
    this.configure(site, {
      console: { url: publicUrl },
      rotation: { plainOnLoopback: true },
      ...settings,
    });
    await this.#serve(site, `join ${token}`);
  }

  async #serve(name: Region | Site, command: string): Promise<void> {
    const words = `server ${command} --advertise ${hosts[name]} --data-dir ${name}`.split(" ");
    const node = new Background([...this.#program, ...words], {}, this.#home);
    this.nodes.set(name, node);
    await node.prints(/Holdfast is ready/);
  }

  runningRegions(): readonly Region[] {
    return [us, eu].filter((region) => this.#nodesOf(region).some((each) => this.nodes.has(each)));
  }

  #nodesOf(region: Region): readonly (Region | Site)[] {
    return region === us ? [us, ...this.#sites] : [region];
  }

  /** The node that a load balancer would choose. */
  #balanced(region: Region): string {
    return hosts[this.#nodesOf(region).find((each) => this.nodes.has(each)) ?? region];
  }

  /** SIGKILL goes to the process group, because the node is a child of `holdfast server`. */
  async stop(region: Region | Site, signal: "SIGTERM" | "SIGKILL"): Promise<void> {
    const node = this.nodes.get(region) ?? assert.fail(`${region} is not running`);
    this.nodes.delete(region);
    const pid = Number(node.process.pid);
    if (node.process.exitCode === null) process.kill(signal === "SIGKILL" ? -pid : pid, signal);
    await node.ending;
  }

  pointNameAt(region: Region): void {
    this.#target = region;
    for (const socket of this.#sockets) socket.destroy();
  }

  addressOf(place: Region | "public") {
    const nodes = place === "public" ? [place] : this.#nodesOf(place);
    const host = place === "public" ? hosts.public : this.#balanced(place);
    return {
      HOLDFAST_ENDPOINT: nodes.map((each) => `${hosts[each]}:7400`).join(),
      HOLDFAST_CA_FILE: join(this.#home, "cas.pem"),
      AWS_ENDPOINT_URL_SECRETS_MANAGER: `https://${host}:7401`,
    };
  }

  adminToken(region: Region): string {
    return readEnvFile(join(this.#home, region, "admin.env"))["HOLDFAST_TOKEN"] ?? "";
  }

  /** Starts a line of shell in the person's own home. Both streams arrive as `stdout`. */
  begin(person: string, line: string, variables: Variables = {}): Background {
    const HOME = join(this.#home, "people", person);
    mkdirSync(HOME, { recursive: true });
    const holdfast = `holdfast() { exec ${this.quotedCommand} "$@"; }`;
    const environment = { HOME, AWS_EC2_METADATA_DISABLED: "true", ...variables };
    return new Background(
      ["bash", "--norc", "-ec", `exec 2>&1; ${holdfast}; ${line}`],
      environment,
      this.#home,
    );
  }

  /** Returns a function that types one command, and checks its exit code and what it prints. */
  shell(person: string, variables: Variables = {}): Shell {
    return async (line, expected = /(?:)/, exitCode = 0) => {
      await using typed = this.begin(person, line, variables);
      typed.process.stdin.end();
      const ending = await typed.ending;
      const transcript = `${person}$ ${line}\n${typed.stdout}`;
      assert.equal(ending, exitCode, transcript);
      assert.match(typed.stdout, expected, transcript);
      return typed.stdout;
    };
  }

  withToken(person: string, HOLDFAST_TOKEN: string, place: Region | "public"): Shell {
    return this.shell(person, { ...this.addressOf(place), HOLDFAST_TOKEN });
  }

  adminIn(region: Region): Shell {
    return this.withToken("admin", this.adminToken(us), region);
  }

  /** Restarts the region's first node with the installed command and its present configuration. */
  async upgrade(region: Region): Promise<void> {
    await this.stop(region, "SIGTERM");
    await this.start(region);
    await this.adminIn(region)("holdfast cluster wait");
  }

  /** Types a `holdfast login`, and does the browser's part. */
  async signIn(
    provider: ScriptedProvider,
    person: string,
    groups: readonly string[],
    line: string,
  ): Promise<void> {
    await using login = this.begin(person, `${line} --no-browser`);
    await login.prints(/#cli=\S+\n/);
    const token = {
      sub: `id-${person}`,
      email: `${person}@example.com`,
      email_verified: true,
      groups,
    };
    const cli = /#cli=(\S+)/.exec(login.stdout)?.[1];
    const code = await provider.showCode(this.addressOf("public"), { token }, cli);
    login.process.stdin.end(`${code}\n`);
    assert.equal(await login.ending, 0, login.stdout);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const region of this.nodes.keys()) await this.stop(region, "SIGKILL");
    for (const socket of this.#sockets) socket.destroy();
    await Promise.all(this.#forwarders.map((each) => once(each.close(), "close")));
  }
}

export type Shell = (line: string, expected?: RegExp, exitCode?: number) => Promise<string>;
