// Three nodes and a standby with default settings on small disks, and the application that reads
// from them. The standby serves a certificate from the company's own CA, which Holdfast cannot
// renew.
import assert from "node:assert/strict";
import { fork, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { readEnvFile } from "../../../cluster/local/env-file.ts";
import { holdfastProgram } from "../../cli/run-holdfast.ts";
import { SmallDisk } from "../../nemesis/small-disk.ts";
import { ownHost, startNode, type InitializedNode } from "../../release/initialized-node.ts";
import type { Finished } from "../../support/server-machine.ts";
import { eventually } from "../../support/waiting.ts";
import type { Deployment, Tally } from "./application.ts";
import type { Calendar } from "./calendar.ts";

export const diskMiB = 48;
export const regions = ["us-east-1", "eu-west-1"] as const;
export type Region = (typeof regions)[number];
const [primary, standby] = regions;

const variables = Array.from({ length: 20 }, (_, at) => `V${at}`);

export class Company implements AsyncDisposable {
  readonly calendar: Calendar;
  readonly nodes = [primary, primary, primary, standby].map((region, at) => ({
    region,
    name: `node-${at + 1}`,
    host: ownHost(31 + at),
  }));
  /** What the application gets when it next connects. */
  token = "";
  readonly #folder: string;
  readonly #disks: SmallDisk[] = [];
  readonly #running: Promise<InitializedNode>[] = [];
  #application: ChildProcess | undefined;
  #joinTokens: readonly string[] = [];

  constructor(folder: string, calendar: Calendar) {
    this.#folder = folder;
    this.calendar = calendar;
  }

  at(...path: readonly string[]): string {
    return join(this.#folder, ...path);
  }

  /** False if this user may not mount. */
  mountDisks(): boolean {
    const mounted = this.nodes.map(({ name }) => SmallDisk.mount(this.at(name), diskMiB));
    this.#disks.push(...mounted.filter((disk) => disk !== undefined));
    return this.#disks.length === this.nodes.length;
  }

  /** Follows docs/operate/deployment.md and multi-region.md. */
  async found(): Promise<void> {
    const key = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes";
    await this.#openssl(
      `req -x509 ${key} -subj /CN=company -days 20000 -keyout ca.key -out ca.pem`,
    );
    await this.#openssl(`req ${key} -subj /CN=standby -keyout standby.key -out standby.csr`);
    copyFileSync(this.at("ca.pem"), this.trustFile(standby));
    await this.issueStandbyCertificate();
    await this.startNodes();
    copyFileSync(this.at("node-1/tls/ca.pem"), this.trustFile(primary));
    const { Ticket } = await this.json(primary, "region invite --standby");
    const ownToken = readEnvFile(this.at("node-4/admin.env"))["HOLDFAST_TOKEN"];
    const joining = ["region", "join", String(Ticket), "--yes"];
    const { stdout, stderr } = await this.#run(standby, joining, ownToken);
    assert.match(stdout, /standby/, stderr);
    await this.json(primary, "access create user/shop");
    await this.json(primary, "access grant user/shop read shop/");
    writeFileSync(this.at("shop.env"), variables.map((name) => `${name}=value\n`).join(""));
    await this.json(primary, "import shop.env -e shop/ --yes");
  }

  async startNodes(): Promise<void> {
    const own = ["--tls-cert", this.at("standby.pem"), "--tls-key", this.at("standby.key")];
    const first = [this.#start(0, "init", "--region", primary)];
    // At the first start, the other nodes need their tokens from the first.
    if (this.#joinTokens.length === 0) {
      await Promise.all(first);
      this.#joinTokens = readFileSync(this.at("node-1/join-tokens"), "utf8").trim().split("\n");
    }
    const others = this.#joinTokens.map((token, at) => this.#start(at + 1, "join", token));
    await Promise.all([...first, ...others, this.#start(3, "init", "--region", standby, ...own)]);
  }

  #start(at: number, ...args: readonly string[]): Promise<InitializedNode> {
    const { name, host } = this.nodes[at] ?? assert.fail();
    const all = [...args, "--advertise", host];
    const node = startNode(holdfastProgram, this.at(name), all, this.calendar.environment);
    this.#running.push(node);
    return node;
  }

  async stopNodes(): Promise<void> {
    for (const node of await Promise.allSettled(this.#running.splice(0))) {
      if (node.status === "fulfilled") await node.value[Symbol.asyncDispose]();
    }
  }

  async issueStandbyCertificate(): Promise<void> {
    writeFileSync(this.at("names"), `subjectAltName=IP:${this.nodes[3]?.host ?? ""}\n`);
    const signer = "-CA ca.pem -CAkey ca.key -extfile names";
    await this.#openssl(`x509 -req -in standby.csr ${signer} -days 300 -out standby.pem`);
  }

  async #openssl(line: string): Promise<void> {
    const { code, stderr } = await this.calendar.run(["openssl", ...line.split(" ")]);
    assert.equal(code, 0, stderr);
  }

  /** The CAs that the region's clients trust. */
  trustFile(region: Region): string {
    return this.at(`${region}-clients.pem`);
  }

  get administratorToken(): string {
    return readEnvFile(this.at("node-1/admin.env"))["HOLDFAST_TOKEN"] ?? "";
  }

  holdfast(region: Region, line: string): Promise<Finished> {
    return this.#run(region, line.split(" "), this.administratorToken);
  }

  async json(region: Region, line: string): Promise<Record<string, unknown>> {
    const { code, stdout, stderr } = await this.holdfast(region, `${line} -o json`);
    assert.equal(code, 0, `${line}: ${stdout}${stderr}`);
    return JSON.parse(stdout) as Record<string, unknown>;
  }

  #run(region: Region, words: readonly string[], token: string | undefined): Promise<Finished> {
    const endpoints = this.nodes.filter((node) => node.region === region);
    return this.calendar.run([process.execPath, holdfastProgram, ...words], {
      HOLDFAST_ENDPOINT: endpoints.map(({ host }) => `${host}:7400`).join(),
      HOLDFAST_CA_FILE: this.trustFile(region),
      HOLDFAST_TOKEN: token,
    });
  }

  /** What Prometheus would scrape from all nodes of a region. */
  async metrics(region: Region): Promise<string> {
    const urls = this.nodes
      .filter((node) => node.region === region)
      .map(({ host }) => `https://${host}:7401/metrics`);
    const authorization = `Authorization: Bearer ${this.administratorToken}`;
    const curl = ["curl", "-sS", "--cacert", this.trustFile(region), "-H", authorization];
    const { stdout, stderr } = await this.calendar.run([...curl, ...urls]);
    return stdout + stderr;
  }

  startReading(): void {
    const env = this.calendar.environment;
    this.#application ??= fork(join(import.meta.dirname, "application.ts"), { env, execArgv: [] });
    const nodes = this.nodes.map(({ host, region }) => ({
      endpoint: `${host}:7400`,
      ca: readFileSync(this.trustFile(region), "utf8"),
    }));
    const names = variables.map((name) => `shop/${name}`);
    this.#application.send({ token: this.token, names, nodes } satisfies Deployment);
  }

  /** A call in flight would exceed its deadline when the date changes. */
  async finishReading(): Promise<Tally> {
    assert.ok(this.#application !== undefined);
    this.#application.send("finish your calls");
    const [tally] = (await once(this.#application, "message")) as [Tally];
    return tally;
  }

  /** Replication takes a moment, so a new token is deployed once the standby knows it. */
  async deploy(token: string): Promise<void> {
    const whoami = () => this.#run(standby, ["access", "whoami"], token);
    await eventually(async () => (await whoami()).code === 0);
    this.token = token;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#application?.kill();
    await this.stopNodes();
    for (const disk of this.#disks) disk[Symbol.dispose]();
  }
}
