// A scan finds short values too, or says that it cannot, and leaves common words alone.
import assert from "node:assert/strict";
import { after, before, beforeEach, describe, it } from "mocha";
import { startDevNode, type DevNode } from "./dev-node.ts";
import { Workspace } from "./environment/workspace.ts";

describe("holdfast scan, of short values", () => {
  let node: DevNode;
  let space: Workspace;

  before(async () => {
    node = await startDevNode();
  });
  after(() => node[Symbol.asyncDispose]());
  beforeEach(() => {
    space = new Workspace(node);
  });

  function scan(text: string) {
    space.write("app.log", text);
    return space.here("scan app.log --prefix APP/");
  }

  for (const [what, secret, text] of [
    ["a value of 6 bytes", "x9K2pQ", "key=x9K2pQ"],
    ["that value at an odd position", "x9K2pQ", "key= 'x9K2pQ'"],
    ["that value in base64", "x9K2pQ", btoa("me:x9K2pQ")],
    ["a word under a name that could be a setting's", "swordfish", "swordfish"],
    ["the password of a URL", "postgres://app:hunter2@localhost/shop", "password hunter2"],
    ["a field", '{"password":"hunter2"}', "password hunter2"],
  ] as const) {
    it(`finds ${what}`, async () => {
      await space.store({ db: secret });
      const { exitCode, output } = await scan(text);
      assert.match(output, /^app\.log:1: APP\/db AWSCURRENT/);
      assert.equal(exitCode, 1);
    });
  }

  it("is incomplete while a credential is too short to search for", async () => {
    await space.store({ PIN: "4711" });
    const { exitCode, output } = await scan("nothing");
    assert.match(output, /shorter than 6 bytes.*APP\/PIN AWSCURRENT\nVerdict: incomplete/);
    assert.equal(exitCode, 1);

    await space.store({ PIN: "47110815" });
    assert.equal((await scan("nothing")).exitCode, 0);
  });

  it("is clear for the ordinary values of a project, even if none is marked", async () => {
    const values = {
      NODE_ENV: "production",
      TARGET: "localhost",
      WORKERS: "4",
      COLOR: "blue",
      AWS_REGION: "eu-west-1",
      DB_USER: "shop_app",
      DB_PASSWORD: "postgres",
      DB_URL: "postgres://myshop:myshop@localhost/shop",
    };
    await space.typed("env create APP/a/");
    await space.typed("env create APP/dev/ --include APP/a/");
    await space.store(
      Object.fromEntries(Object.entries(values).map(([name, value]) => [`dev/${name}`, value])),
    );
    const words = Object.values(values).slice(0, -1);
    const { exitCode, output } = await scan([...words, "myshop", "APP/a/", "{}"].join("\n"));
    assert.equal(exitCode, 0, output);
  });
});
