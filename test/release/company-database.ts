// The database of month.slow.test.ts, whose password is rotated.
import assert from "node:assert/strict";
import { Client } from "pg";
import type { PostgresServer } from "../support/postgres-server.ts";
import { eventually } from "../support/waiting.ts";
import { fields, production } from "./company-services.ts";
import type { Shell } from "./company.ts";

export const login = "shop/prod/DATABASE_LOGIN";

export class Database {
  readonly server: PostgresServer;

  constructor(server: PostgresServer) {
    this.server = server;
  }

  url(user: string, password: string): string {
    const { host, port } = this.server.place;
    return `postgres://${user}:${password}@${host}:${port}/postgres`;
  }

  async logIn(url: string): Promise<void> {
    await (await this.#connect(url)).end();
  }

  /** Runs a statement as the superuser, and leaves the connection open. */
  async sql(statement: string): Promise<Client> {
    const { username, password } = this.server.superuser;
    const client = await this.#connect(this.url(username, password));
    await client.query(statement);
    return client;
  }

  /** Waits for the end of the rotation, and notes the new login in `production`. */
  async untilRotated(admin: Shell): Promise<void> {
    let shown = "";
    await eventually(
      async () =>
        /State: +(succeeded|failed)/.test((shown = await admin(`holdfast rotation show ${login}`))),
      () => shown,
    );
    assert.match(shown, /every 30 days\nState: +succeeded/);
    production.shop["DATABASE_LOGIN"] = await admin(`holdfast secret get ${login} --value-only`);
    const { username = "", password = "" } = fields(production.shop["DATABASE_LOGIN"]);
    assert.notEqual(this.url(username, password), production.shop["DATABASE_URL"]);
    production.shop["DATABASE_URL"] = this.url(username, password);
  }

  async #connect(connectionString: string): Promise<Client> {
    const client = new Client({ connectionString, ssl: { ca: this.server.place.sslrootcert } });
    client.on("error", () => undefined);
    await client.connect();
    return client;
  }
}
