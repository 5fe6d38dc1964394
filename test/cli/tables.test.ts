import assert from "node:assert/strict";
import Table from "cli-table3";
import { describe, it } from "mocha";
import { reply, tableOf } from "../../src/cli/core/output.ts";

describe("a table", () => {
  for (const count of [0, 1, 19, 20, 45]) {
    it(`looks like one of cli-table3, with ${count} rows`, async () => {
      const secretList = Array.from({ length: count }, (_, at) => ({
        name: "n".repeat(at + 1),
        description: ["", "two\nlines", "秘密の説明はとても長い"][at % 3] ?? "",
      }));
      const members = ["Name", "Description"];
      const whole = new Table({ head: members, style: { head: [], border: [] } });
      whole.push(...secretList.map(({ name, description }) => [name, description]));

      const { json = {} } = reply("ListSecretsResponse", { secretList });
      const drawn = await tableOf(json, ["SecretList", ...members]);

      assert.equal(drawn, `${whole.toString()}\n`);
    });
  }
});
