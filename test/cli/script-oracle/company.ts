// A small company on a node of its own: two applications with includes, references, a rotation,
// tokens and a sync, and the people who change them.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { HoldfastClient, optionsFromEnvironment } from "../../../src/client/client.ts";
import { quietMs } from "../../../src/features/syncs/requests/connection.ts";
import { query } from "../../features/leases/leased-region.ts";
import { GitHubStandIn } from "../../features/syncs/stand-ins/github.ts";
import { serve } from "../../features/syncs/stand-ins/stand-in.ts";
import { MovableClock } from "../../support/movable-clock.ts";
import type { PostgresServer } from "../../support/postgres-server.ts";
import { hangMs } from "../../support/waiting.ts";
import { startDevNode, type DevNode } from "../dev-node.ts";
import { runHoldfast, type Run } from "../run-holdfast.ts";

export type Person = "admin" | "lead" | "developer";

/** A person or a service token. */
export interface Reader {
  readonly principal: string;
  readonly token: string;
  readonly client: HoldfastClient;
}

const settings = {
  outbound: { syncHosts: ["127.0.0.1"] },
  limits: {
    requestsPerSecond: { batchChange: 1_000, listSecrets: 1_000, access: 1_000, cluster: 1_000 },
    // Revoked tokens go on trying to read.
    failedSignIns: { perMinute: 1_000_000 },
  },
};

const applications = [
  "set -e common/base/ MAIL_KEY=mail-key-0 TIMEOUT=30",
  "set -e shop/dev/ PORT=3000 API_KEY=dev-key-0 API_URL=https://app:{{holdfast:./API_KEY}}@127.0.0.1/",
  "env create shop/staging/ --include common/base/ --share",
  "set -e shop/staging/ PORT=3001 DEBUG=false API_KEY=staging-key-0 MAIL_URL=smtp://app:{{holdfast:./MAIL_KEY}}@127.0.0.1/",
  "env create shop/previews/1/ --include shop/staging/",
  "access grant readers/shop/previews/ read shop/staging/ common/base/",
  "set -e shop/previews/1/ API_KEY=preview-key-0",
  "env create shop/prod/ --include common/base/ --share",
  "set -e shop/prod/ PORT=8080 API_KEY=prod-key-0 SESSION_KEY=session-key-0 PAY_KEY={{holdfast:vendor/key}}",
  "env update shop/prod/ --share",
  "secret rotate shop/prod/SESSION_KEY --function random-value --every 30 --later",
  "env create blog/dev/ --include common/base/ --share",
  "set -e blog/dev/ SMTP_KEY={{holdfast:./MAIL_KEY}}",
  "access grant user/lead own shop/",
  "access grant user/developer write shop/dev/ shop/staging/ shop/previews/ common/base/",
  "token create app -e shop/prod/",
  "token create app -e shop/staging/",
];

export class Company extends AsyncDisposableStack {
  /** It starts in the past, because the test advances it and a command refuses a future time. */
  readonly clock = new MovableClock(-1_800_000);
  readonly destination = new GitHubStandIn(() => this.clock.now());
  readonly readers = new Map<string, Reader>();
  /** Every command so far, with its exit code. */
  readonly transcript: string[] = [];
  readonly valuesByVersion = new Map<string, Promise<string>>();
  node!: DevNode;

  /** The environment `home` gets the sync, and the rotated login if there is a database. */
  async open(home: string, postgres?: PostgresServer): Promise<void> {
    this.node = this.use(await startDevNode({ clock: this.clock, settings }));
    const { client, environment } = this.node;
    this.#addReader("admin", "user/admin", String(environment["HOLDFAST_TOKEN"]));
    for (const name of ["lead", "developer"]) {
      const principal = `user/${name}`;
      await client.createPrincipal({ principal });
      this.#addReader(name, principal, String((await client.createToken({ principal })).token));
    }
    await client.createSecret({ name: "vendor/key", secretString: "vendor-key-0" });
    for (const line of applications) await this.#setUp(line);
    if (postgres) await this.#addLogin(home, postgres);
    const { url, ca } = this.use(await serve(this.destination));
    const { destination, credential } = this.destination;
    await this.#setUp(`sync allow github:acme --url ${url} --trust ${this.#write("sync.pem", ca)}`);
    // A new leader sends no write until those of an earlier one must have arrived.
    this.clock.advance(quietMs);
    const target = `--to ${destination} --url ${url} --credential-file -`;
    await this.#setUp(`sync create copy -e ${home} ${target}`, credential);
  }

  /** Runs a command as a script does. A token that it prints becomes a reader. */
  async run(person: Person, line: string, stdin?: string): Promise<Run> {
    const environment = { ...this.node.environment, HOLDFAST_TOKEN: this.reader(person).token };
    const words = [...line.split(" "), "--yes", "-o", "json"];
    const run = await runHoldfast(words, { environment, stdin });
    const input = stdin === undefined ? "" : ` <<< ${JSON.stringify(stdin)}`;
    this.transcript.push(`${person}: ${line}${input} => ${run.exitCode}`);
    if (run.exitCode === 0 && /^token (create|renew) /.test(line)) {
      const { Token, ServiceToken } = JSON.parse(run.stdout) as {
        Token?: string;
        ServiceToken: Record<"Prefix" | "Name" | "Principal", string>;
      };
      const name = `token ${ServiceToken.Name} of ${ServiceToken.Prefix} #${this.readers.size}`;
      if (Token !== undefined) this.#addReader(name, ServiceToken.Principal, Token);
    }
    return run;
  }

  reader(name: string): Reader {
    return this.readers.get(name) ?? assert.fail(`There is no reader ${name}`);
  }

  async #setUp(line: string, stdin?: string): Promise<void> {
    const { exitCode, stdout, stderr } = await this.run("admin", line, stdin);
    assert.equal(exitCode, 0, `${line}\n${stdout}${stderr}`);
  }

  async #addLogin(home: string, postgres: PostgresServer): Promise<void> {
    const { host, port, sslrootcert } = postgres.place;
    const [user, password] = ["script_oracle", "first-password-4711"];
    await query(
      postgres,
      `DROP USER IF EXISTS ${user}; CREATE USER ${user} PASSWORD '${password}'`,
    );
    const url = `postgres://${user}:${password}@${host}:${port}/postgres`;
    await this.#setUp(`set -e ${home} DATABASE_URL=${url}`);
    const trust = this.#write("postgres.pem", sslrootcert);
    await this.#setUp(`rotation setup DATABASE_URL -e ${home} --trust ${trust}`);
  }

  #addReader(name: string, principal: string, token: string): void {
    const options = optionsFromEnvironment(this.node.environment);
    const client = this.use(new HoldfastClient({ ...options, token, deadlineMs: hangMs }));
    this.readers.set(name, { principal, token, client });
  }

  #write(name: string, content: string): string {
    const file = join(this.node.folder, name);
    writeFileSync(file, content);
    return file;
  }
}
