// What an offboarding does about each thing that a lead leaves behind, and about what it has read.
import assert from "node:assert/strict";
import { after, afterEach, before, beforeEach, describe, it } from "mocha";
import type { HoldfastClient } from "../../../src/client/client.ts";
import { until } from "../../support/waiting.ts";
import { Leaver, startRegion, type Region } from "./leaver-world.ts";

describe("a lead who leaves", () => {
  let region: Region;
  let leaver: Leaver;
  let lead: HoldfastClient;

  before(async () => {
    region = await startRegion();
  });
  after(() => region.node[Symbol.asyncDispose]());
  beforeEach(async () => {
    leaver = new Leaver(region);
    lead = await leaver.join();
  });
  afterEach(() => leaver[Symbol.asyncDispose]());

  const offboard = (flags = "") => leaver.type(`access offboard ${leaver.who} ${flags}`.trim());
  const acceptReplaced = () => offboard(`--accept ${leaver.prefix}`);

  it("gives the exit code 1 while they have access, 4 while a row is open, and then 0", async () => {
    await lead.getSecretValue({ secretId: leaver.secretId });
    assert.equal((await offboard("--dry-run")).exitCode, 1);
    assert.equal((await offboard()).exitCode, 4);
    await leaver.replace();
    assert.equal((await offboard()).exitCode, 4);
    assert.equal((await acceptReplaced()).exitCode, 0);
  });

  it("has no row for a variable that is only a reference", async () => {
    const name = `${leaver.prefix}ALIAS`;
    await leaver.admin.createSecret({ name, secretString: "{{holdfast:./API_KEY}}" });
    await lead.getSecretValue({ secretId: name });
    await leaver.typed(`access offboard ${leaver.who}`);
  });

  it("leaves the same things to a revocation of own as to an offboarding", async () => {
    await leaver.createSync(lead);
    await leaver.createWebhook(lead);
    await lead.createServiceToken({ prefix: leaver.prefix, name: "token" });
    const trust = { name: "trust", kind: "trust", provider: "ci", subject: leaver.app };
    await lead.createServiceToken({ prefix: leaver.prefix, ...trust });

    const { remaining } = await leaver.admin.offboard({ who: leaver.who, dryRun: true });
    const { exitCode, output } = await leaver.type(`access revoke ${leaver.who} ${leaver.app}/`);

    const kinds = remaining.map(({ kind }) => String(kind));
    assert.deepEqual(kinds.sort(), ["service token", "sync", "trusted workload", "webhook"]);
    for (const { command } of remaining) assert.ok(output.includes(String(command)), output);
    assert.equal(exitCode, 1, "the token that they have seen still works");
  });

  it("knows what their token has read, but not what it reads with a new credential", async () => {
    const fetch = await leaver.createToken(lead);
    await fetch();
    const renewal = { prefix: leaver.prefix, name: "left", overlapSeconds: 0 };
    const { token } = await leaver.admin.renewServiceToken(renewal);
    assert.match((await offboard()).output, /API_KEY@\S+ +# read by their service token left/);

    assert.equal(await leaver.replace(), await leaver.read(String(token)));

    assert.equal((await acceptReplaced()).exitCode, 0);
  });

  it("knows what their trust has read before it was accepted, but not after", async () => {
    const fetch = await leaver.createTrust(lead);
    await fetch();
    await leaver.acceptTrust();
    await fetch();
    assert.match((await acceptReplaced()).output, /Still in use[^]*API_KEY@/);

    assert.equal(await leaver.replace(), await fetch());

    assert.equal((await acceptReplaced()).exitCode, 0);
  });

  it("cannot have accepted their trust beforehand, in a report about someone else", async () => {
    const fetch = await leaver.createTrust(lead);
    const { remaining } = await leaver.admin.offboard({ who: leaver.who, dryRun: true });
    const accepted = remaining.map(({ name }) => String(name));
    await leaver.admin.offboard({ who: "user/another", dryRun: true, accepted });
    await fetch();
    await leaver.acceptTrust();
    assert.equal((await offboard()).exitCode, 4);
  });

  describe("and has set up a sync", () => {
    let fetch: () => Promise<string>;
    const resume = () => leaver.admin.resumeSync({ prefix: leaver.prefix, name: "left" });

    beforeEach(async () => {
      fetch = await leaver.createSync(lead);
      await fetch();
    });

    it("knows what it has copied, and a dry run leaves it running", async () => {
      await leaver.replace();
      await fetch();
      assert.match((await offboard("--dry-run")).output, /API_KEY@\S+ +# read by their sync left/);
      assert.equal(await leaver.syncState(), "current");
    });

    it("has it paused, which holds up no rotation", async () => {
      const { admin, secretId } = leaver;
      const countVersions = async () =>
        (await admin.listSecretVersionIds({ secretId, includeDeprecated: true })).versions.length;
      const isRotated = async () =>
        (await admin.describeRotation({ secretId })).rotation?.state === "succeeded";
      await admin.rotateSecret({ secretId, rotationLambdaArn: "random-value" });
      await until("the first rotation ends", isRotated);
      const copied = await fetch();

      assert.match((await offboard("--rotate")).output, /The rotation of \S+ has started/);

      await until("it rotates again", async () => (await countVersions()) === 3 && isRotated());
      assert.deepEqual([await leaver.syncState(), await fetch()], ["paused", copied]);
    });

    it("has it paused although a colleague has resumed it before", async () => {
      await leaver.admin.pauseSync({ prefix: leaver.prefix, name: "left" });
      await resume();
      await offboard();
      assert.equal(await leaver.syncState(), "paused");
    });

    it("loses it to the owner who resumes it", async () => {
      await offboard();
      const replacement = await leaver.replace();
      await resume();
      assert.equal(await fetch(), replacement);

      assert.equal((await acceptReplaced()).exitCode, 0);
      assert.equal(await leaver.syncState(), "current");
    });
  });
});
