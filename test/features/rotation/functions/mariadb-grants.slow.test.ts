import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { openMysql } from "../../../../src/features/rotation/engines/mysql-client.ts";
import { mariadb } from "../../../../src/features/rotation/engines/mysql.ts";
import { loginFrom } from "../../../../src/features/rotation/functions/login.ts";
import { mariadbServer } from "../../../support/mariadb-server.ts";

describe("a GRANT on MariaDB", () => {
  it("does not create a user that has been dropped", async function () {
    await using server = await mariadbServer(this);
    const login = loginFrom({ ...server.place, ...server.superuser }, mariadb);
    await using client = await openMysql(login, new AbortController().signal);
    await client.run("CREATE ROLE reader");

    for (const what of ["SELECT ON shop.*", "reader"]) {
      await assert.rejects(client.run(`GRANT ${what} TO gone`), /matching row/);
    }
  });
});
