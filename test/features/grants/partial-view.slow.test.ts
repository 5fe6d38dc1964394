import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { leasingNode } from "../leases/leasing-node.ts";

describe("a caller who sees only a part of a folder", () => {
  it("gets no all-clear from diff, copy or restore, unless it names that part", async () => {
    await using node = await leasingNode();
    const dana = await node.holder("dana");
    for (const folder of ["staging", "live"]) {
      await node.client.createSecret({ name: `${folder}/open/key`, secretString: "same" });
      await node.client.createSecret({ name: `${folder}/db`, secretString: folder });
      await node.holdfast(`access grant user/dana write ${folder}/open/`);
    }
    const restore = `restore --yes --at ${new Date().toISOString()} --prefix`;

    assert.match(await dana.says(1, "diff staging/ live/ --exit-code"), /may not see all/);
    assert.match(await dana.says(1, `${restore} live/`), /may not see all/);
    assert.match(await dana.says(1, "copy staging/ live/ --yes"), /may not see all/);
    await dana.says(0, "copy staging/open/ live/open/ --yes");
    await dana.says(0, "diff staging/open/ live/open/ --exit-code");
    await dana.says(0, `${restore} live/open/`);
  });
});
