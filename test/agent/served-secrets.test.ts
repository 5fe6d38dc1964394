// Which denials make the agent unready, and what finding them costs the server.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { ServedSecrets } from "../../src/agent/served-secrets.ts";
import { HoldfastError } from "../../src/client/call-errors.ts";
import { failureOf, openCache, refused } from "../client/scripted-region.ts";

const denial = new HoldfastError("It is denied.", {
  code: "access_denied",
  awsType: "AccessDeniedException",
  requestId: "r-1",
});

/** An agent that has served `db` and `mail`, five seconds ago. */
async function openAgent() {
  const bench = openCache({ negativeTtlMs: 0, watch: "off" });
  const { cache, clock, region } = bench;
  const cacheFor = () => Promise.resolve(cache);
  const unreadable: string[] = [];
  const findUnreadable = () => Promise.resolve(unreadable);
  const served = new ServedSecrets({ cacheFor, findUnreadable, maxEntries: 10, clock });
  for (const secretId of ["db", "mail"]) {
    region.put(secretId, "v1");
    await served.read({ secretId });
  }
  clock.advance(5_000);
  region.asked.length = 0;
  return { ...bench, served, unreadable };
}

describe("the agent's served secrets", () => {
  it("are checked one at a time, and not while the cache vouches for them", async () => {
    using agent = await openAgent();

    await agent.served.recheck();
    assert.deepEqual(agent.region.asked, ["db"]);
    for (let count = 0; count < 10; count += 1) await agent.served.recheck();

    assert.deepEqual(agent.region.asked, ["db", "mail"]);
  });

  it("are read out of turn if the permissions no longer allow one", async () => {
    using agent = await openAgent();
    agent.region.set("mail", denial);
    agent.unreadable.push("mail");

    await agent.served.recheck();

    assert.equal(agent.served.isAnyDenied, true);
  });

  it("stay denied without any request, and recover together", async () => {
    using agent = await openAgent();
    const { served, region, clock } = agent;
    for (const secretId of ["db", "mail"]) {
      region.set(secretId, denial);
      await failureOf(served.read({ secretId }));
    }

    clock.advance(3_600_000);
    await served.recheck();
    assert.equal(served.isAnyDenied, true);
    for (const name of ["db", "mail"]) region.put(name, "v1");
    await served.recheck();

    assert.equal(served.isAnyDenied, false);
  });

  it("do not include one that was never served", async () => {
    using agent = await openAgent();
    agent.region.set("other", denial);

    await failureOf(agent.served.read({ secretId: "other" }));

    assert.equal(agent.served.isAnyDenied, false);
  });

  it("do not include one that clients have stopped using", async () => {
    using agent = await openAgent();
    agent.region.set("db", denial);
    await agent.served.recheck();
    assert.equal(agent.served.isAnyDenied, true);

    agent.clock.advance(5 * 60_000);
    await agent.served.read({ secretId: "mail" });

    assert.equal(agent.served.isAnyDenied, false);
  });

  it("go on to the next after one that was deleted", async () => {
    using agent = await openAgent();
    agent.region.set("db", refused("secret_deleted"));
    agent.region.set("mail", denial);

    await agent.served.recheck();
    assert.equal(agent.served.isAnyDenied, false);
    await agent.served.recheck();

    assert.equal(agent.served.isAnyDenied, true);
  });
});
