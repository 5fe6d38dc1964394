// A value that comes back is as secret as it was, whichever way brings it back.
import assert from "node:assert/strict";
import { setTimeout as pause } from "node:timers/promises";
import { after, before, describe, it } from "mocha";
import { startDevNode, type DevNode } from "../dev-node.ts";

const password = "pw-9f8e7d6c5b4a3928";

describe("being a setting", () => {
  let node: DevNode;
  let count = 0;

  before(async () => (node = await startDevNode()));
  after(() => node[Symbol.asyncDispose]());

  interface Past {
    readonly folder: string;
    readonly at: string;
    readonly first: string;
    readonly second: string;
  }

  async function setTwice(one: string, other: string): Promise<Past> {
    const folder = `app${(count += 1)}/dev/`;
    const set = async (words: string): Promise<string> => {
      await node.holdfast(`set -e ${folder} ${words} --yes --force`);
      const text = await node.holdfast(`secret get ${folder}LEVEL -o json`);
      return (JSON.parse(text) as { VersionId: string }).VersionId;
    };
    await node.holdfast(`env create ${folder} --yes`);
    const first = await set(one);
    await pause(5);
    const at = new Date().toISOString();
    await pause(5);
    return { folder, at, first, second: await set(other) };
  }

  const copies: Record<string, (past: Past) => Promise<unknown>> = {
    "restore -e": ({ folder, at }) => node.holdfast(`restore -e ${folder} --at ${at} --yes`),
    "restore --prefix": ({ folder, at }) =>
      node.holdfast(`restore --prefix ${folder} --at ${at} --yes`),
    "secret rollback": ({ folder }) => node.holdfast(`secret rollback ${folder}LEVEL --yes`),
  };
  const moveLabel = ({ folder, first, second }: Past) =>
    node.client.updateSecretVersionStage({
      secretId: `${folder}LEVEL`,
      versionStage: "AWSCURRENT",
      moveToVersionId: first,
      removeFromVersionId: second,
    });

  for (const [way, bringBack] of Object.entries({ ...copies, "a moved label": moveLabel })) {
    it(`does not pass to a password that ${way} brings back`, async () => {
      const past = await setTwice(`LEVEL=${password}`, "LEVEL=none --plain");

      await bringBack(past);

      assert.equal((await node.holdfast(`get LEVEL -e ${past.folder}`)).trim(), password);
      assert.doesNotMatch(await node.holdfast(`list -e ${past.folder}`), new RegExp(password));
    });
  }

  for (const [way, bringBack] of Object.entries(copies)) {
    it(`returns with a setting that ${way} brings back`, async () => {
      const past = await setTwice("LEVEL=3000", `LEVEL=${password}`);

      await bringBack(past);

      assert.match(await node.holdfast(`list -e ${past.folder}`), /LEVEL +3000/);
    });
  }

  for (const [way, bringBack] of Object.entries(copies)) {
    it(`returns with a value that was marked by hand, through ${way}`, async () => {
      const past = await setTwice("LEVEL=blue-7f3a --plain", `LEVEL=${password}`);

      await bringBack(past);

      assert.match(await node.holdfast(`list -e ${past.folder}`), /LEVEL +blue-7f3a/);
    });
  }

  it("ends with the undo of a mistaken --plain", async () => {
    const { folder } = await setTwice(`LEVEL=${password}`, `LEVEL=${password} --plain`);
    const { changes } = await node.client.getEnvironmentHistory({ name: folder });

    await node.holdfast(`undo ${changes[0]?.changeId} -e ${folder} --yes`);

    assert.doesNotMatch(await node.holdfast(`list -e ${folder}`), new RegExp(password));
  });

  it("goes with a promotion", async () => {
    const { folder: from } = await setTwice("LEVEL=1", "LEVEL=blue-7f3a --plain");
    const { folder: to } = await setTwice("LEVEL=1", "LEVEL=green-9c1e --plain");

    await node.holdfast(`promote ${from} ${to} LEVEL --yes --force`);

    assert.match(await node.holdfast(`list -e ${to}`), /LEVEL +blue-7f3a/);
  });

  it("returns with a setting whose mark was replaced by another", async () => {
    const { folder, at } = await setTwice("LEVEL=3000", "LEVEL=blue-7f3a --plain");

    await node.holdfast(`restore -e ${folder} --at ${at} --yes`);

    assert.match(await node.holdfast(`list -e ${folder}`), /LEVEL +3000/);
  });

  it("does not reach back to a time before the secret was marked", async () => {
    const { folder, at } = await setTwice(`LEVEL=${password}`, "OTHER=1");
    const secretId = `${folder}LEVEL`;
    await node.client.tagResource({ secretId, tags: [{ key: "holdfast:plain", value: "true" }] });
    await node.client.putSecretValue({ secretId, secretString: "none" });

    const past = await node.holdfast(`list -e ${folder} --at ${at}`);
    await node.holdfast(`restore -e ${folder} --at ${at} --yes`);

    assert.doesNotMatch(past + (await node.holdfast(`list -e ${folder}`)), new RegExp(password));
  });

  it("goes with a copy, and does not stay with the value that the copy replaces", async () => {
    const { folder: setting } = await setTwice("LEVEL=1", "LEVEL=blue-7f3a --plain");
    const { folder: secret } = await setTwice("LEVEL=1", `LEVEL=${password}`);

    await node.holdfast(`copy ${setting}LEVEL ${setting}OTHER --yes`);
    await node.holdfast(`copy ${secret}LEVEL ${setting}LEVEL --overwrite --yes --force`);

    const listed = await node.holdfast(`list -e ${setting}`);
    assert.match(listed, /OTHER +blue-7f3a/);
    assert.doesNotMatch(listed, new RegExp(password));
  });

  it("is not reported for an earlier password", async () => {
    const { folder, first, second } = await setTwice(`LEVEL=${password}`, "LEVEL=none --plain");
    const read = (versionId: string) =>
      node.client.getSecretValue({ secretId: `${folder}LEVEL`, versionId });

    assert.equal((await read(first)).plain, undefined);
    assert.equal((await read(second)).plain, "true");
  });

  it("stays if the label moves to another version that was a setting", async () => {
    const past = await setTwice("LEVEL=blue-7f3a --plain", "LEVEL=green-9c1e --plain");

    await moveLabel(past);

    assert.match(await node.holdfast(`list -e ${past.folder}`), /LEVEL +blue-7f3a/);
  });
});
