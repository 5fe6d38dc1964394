import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { LoginLoad } from "./login-load.ts";
import type { Login, RotatedDatabase } from "./rotated-database.ts";
import type { RotatedSecret } from "./rotated-secrets.ts";

describe("the load of logins", () => {
  it("goes on while a database takes its time over one", async () => {
    const client = { getSecretValue: async () => ({ secretString: "{}" }) };
    const secret = { client, arn: "db" } as unknown as RotatedSecret;
    const waiting: ((login: Login) => void)[] = [];
    let meetThird: () => void = () => undefined;
    const third = new Promise<void>((resolve) => (meetThird = resolve));
    const logIn = () =>
      new Promise<Login>((resolve) => {
        if (waiting.push(resolve) === 3) meetThird();
      });
    const load = new LoginLoad(secret, { logIn } as unknown as RotatedDatabase);

    await third;
    const report = load.stop();
    for (const answer of waiting) answer("in");

    assert.equal((await report).logins, waiting.length);
  });
});
