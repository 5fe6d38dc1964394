// The setting of month.test.ts: two regions behind one address, an identity provider, a CI
// platform, and a shell for each person.
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { connect, createServer, type Socket } from "node:net";
import { dirname, join } from "node:path";
import { pipeline } from "node:stream";
import { readEnvFile } from "../../cluster/local/env-file.ts";
import { Background } from "../cli/background.ts";
import type { ScriptedProvider } from "../support/scripted-provider.ts";
import { ownHost } from "./initialized-node.ts";

export const [us, eu] = ["us-east-1", "eu-west-1"] as const;
export type Region = typeof us | typeof eu;
export type Variables = Record<string, string>;

const hosts = { [us]: ownHost(31), [eu]: ownHost(32), public: ownHost(33) };
export const publicUrl = `https://${hosts.public}:7401`;

export class Company implements AsyncDisposable {
  /** The `holdfast` that everyone has installed. */
  command: string;
  readonly nodes = new Map<Region, Background>();
  readonly #home: string;
  readonly #sockets = new Set<Socket>();
  #target: Region = us;
  /** Stands for the DNS name that people and applications use. */
  readonly #forwarders = [7400, 7401].map((port) =>
    createServer((socket) => {
      this.#sockets.add(socket);
      pipeline(socket, connect(port, hosts[this.#target]), socket, () => {
        this.#sockets.delete(socket);
      });
    }).listen(port, hosts.public),
  );

  constructor(home: string, command: string) {
    this.#home = home;
    this.command = command;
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
      const stored = JSON.parse(this.read(`${region}/config.json`)) as object;
      // The providers serve plain HTTP on loopback.
      const settings = { console: { url: publicUrl }, rotation: { plainOnLoopback: true } };
      this.write(`${region}/config.json`, JSON.stringify({ ...stored, ...settings }));
      await this.start(region);
      return this.read(`${region}/tls/ca.pem`);
    });
    this.write("cas.pem", (await Promise.all(created)).join(""));
  }

  async start(region: Region): Promise<void> {
    const names = `--advertise ${hosts[region]} --host-name ${hosts.public}`;
    const words = `server init --region ${region} ${names} --data-dir ${region}`.split(" ");
    const node = new Background([process.execPath, this.command, ...words], {}, this.#home);
    this.nodes.set(region, node);
    await node.prints(/Holdfast is ready/);
  }

  /** SIGKILL goes to the process group, because the node is a child of `holdfast server`. */
  async stop(region: Region, signal: "SIGTERM" | "SIGKILL"): Promise<void> {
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
    return {
      HOLDFAST_ENDPOINT: `${hosts[place]}:7400`,
      HOLDFAST_CA_FILE: join(this.#home, "cas.pem"),
      AWS_ENDPOINT_URL_SECRETS_MANAGER: `https://${hosts[place]}:7401`,
    };
  }

  adminToken(region: Region): string {
    return readEnvFile(join(this.#home, region, "admin.env"))["HOLDFAST_TOKEN"] ?? "";
  }

  /** Starts a line of shell in the person's own home. Both streams arrive as `stdout`. */
  begin(person: string, line: string, variables: Variables = {}): Background {
    const HOME = join(this.#home, "people", person);
    mkdirSync(HOME, { recursive: true });
    const holdfast = `holdfast() { exec '${process.execPath}' '${this.command}' "$@"; }`;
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
    login.process.stdin.end(`${await provider.visit(this.addressOf("public"), { token }, cli)}\n`);
    assert.equal(await login.ending, 0, login.stdout);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const region of this.nodes.keys()) await this.stop(region, "SIGKILL");
    for (const socket of this.#sockets) socket.destroy();
    await Promise.all(this.#forwarders.map((each) => once(each.close(), "close")));
  }
}

export type Shell = (line: string, expected?: RegExp, exitCode?: number) => Promise<string>;
