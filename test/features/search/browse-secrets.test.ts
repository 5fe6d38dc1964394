import assert from "node:assert/strict";
import { before, describe, it } from "mocha";
import {
  assertRefused,
  serviceNode,
  token,
  type ServiceNode,
} from "../../core/services/service-node.ts";

describe("browsing secrets", () => {
  let node: ServiceNode;
  const many = Array.from({ length: 70 }, (_, at) => `app/prod/key-${at}`);

  async function entriesUnder(prefix: string, maxResults: number): Promise<string[][]> {
    const pages: string[][] = [];
    let nextToken: string | undefined;
    do {
      const page = await node.call("ListFolder", { prefix, maxResults, nextToken });
      pages.push([...(page.folders ?? []), ...(page.secretList ?? []).map((s) => s.name ?? "")]);
      ({ nextToken } = page);
    } while (nextToken !== undefined);
    return pages;
  }

  before(async () => {
    node = await serviceNode();
    const names = ["app", "app-2", "app/a", "app/dev/db", "app/dev/z/z", "app0", "!x/y", "/root"];
    for (const name of [...names, ...many, "old/late", "old/soon", "app/dev/0"]) {
      await node.call("CreateSecret", { name, clientRequestToken: token(1) });
    }
    await node.call("DeleteSecret", { secretId: "old/late", recoveryWindowInDays: 30 });
    await node.call("DeleteSecret", { secretId: "old/soon", recoveryWindowInDays: 7 });
    await node.call("DeleteSecret", { secretId: "app/dev/0", recoveryWindowInDays: 8 });
  });

  it("lists each folder once, and none that holds only deleted secrets", async () => {
    assert.deepEqual(await entriesUnder("", 100), [["!x/", "/", "app/", "app", "app-2", "app0"]]);
    assert.deepEqual(await entriesUnder("app/", 100), [["app/dev/", "app/prod/", "app/a"]]);
    assert.deepEqual(await entriesUnder("!x/", 100), [["!x/y"]]);
    assert.deepEqual(await entriesUnder("none/", 100), [[]]);
  });

  it("pages by name, without an empty last page", async () => {
    assert.deepEqual(await entriesUnder("app/", 1), [["app/a"], ["app/dev/"], ["app/prod/"]]);
    const pages = await entriesUnder("app/prod/", 35);
    assert.deepEqual(pages, [many.toSorted().slice(0, 35), many.toSorted().slice(35)]);
  });

  it("rejects the token of another folder", async () => {
    const { nextToken } = await node.call("ListFolder", { prefix: "app/", maxResults: 1 });
    await assertRefused(node.call("ListFolder", { nextToken }), "invalid_next_token");
  });

  it("lists deleted secrets with the end of their recovery window, soonest first", async () => {
    const first = await node.call("ListDeletedSecrets", { prefix: "old/", maxResults: 1 });
    const { nextToken } = first;
    const second = await node.call("ListDeletedSecrets", { prefix: "old/", nextToken });
    const days = [first, second].map(({ deletedSecrets = [] }) =>
      deletedSecrets.map((each) => [
        each.name,
        ((each.deletionDate ?? 0) - (each.deletedDate ?? 0)) / 86_400_000,
      ]),
    );
    assert.deepEqual(days, [[["old/soon", 7]], [["old/late", 30]]]);
  });
});
