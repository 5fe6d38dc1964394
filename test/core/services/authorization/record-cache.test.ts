import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { team } from "../../../features/grants/team.ts";

describe("the cache of access records", () => {
  async function cachedTeam() {
    const t = await team();
    const { known } = t.node.parts.access;
    const cached = () => ["user/dana", "user/lee"].map((id) => known.principal(id));
    /** Whether the entries of Dana and Lee have survived the change. */
    const survives = async (change: () => Promise<unknown>) => {
      const before = cached();
      await change();
      return cached().map((each, at) => each === before[at]);
    };
    return { ...t, survives };
  }

  it("rebuilds only the holder's entry after a grant", async () => {
    const { survives, grant, readable, dana } = await cachedTeam();

    assert.deepEqual(await survives(() => grant("user/dana", "read", "shop/dev/")), [false, true]);
    assert.deepEqual(await readable(dana), ["shop/dev/db"]);
  });

  it("rebuilds the members' entries after a grant to their group", async () => {
    const { survives, grant, node } = await cachedTeam();
    node.parts.access.known.grantsOf("group/leads");

    assert.deepEqual(await survives(() => grant("group/leads", "read", "shop/")), [true, false]);
  });

  it("keeps every entry when another principal is created", async () => {
    const { survives, user } = await cachedTeam();

    assert.deepEqual(await survives(() => user("new")), [true, true]);
  });
});
