// Service tokens and the level `own` replicate with the identities.
import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { epochMs } from "../../../src/base/ids.ts";
import { definitionTag } from "../../../src/contract/environment-definition.ts";
import { dayMs } from "../../../src/core/secrets/limits.ts";
import { from, outcomeOf, ProtectedFleet } from "./protected-fleet.ts";

const deploy = { prefix: "shop/prod/", name: "deploy" };

let regions: ProtectedFleet;

describe("a service token in a standby", () => {
  beforeEach(async () => {
    regions = await ProtectedFleet.open();
  });

  for (const kind of ["token", "access-key"] as const) {
    for (const operation of ["RevokeServiceToken", "RenewServiceToken"] as const) {
      it(`obeys a ${operation} of its ${kind} that the failover lost`, async () => {
        const { america, europe, fleet } = regions;
        const { serviceToken } = await america.call("CreateServiceToken", { ...deploy, kind });
        const id = serviceToken?.credentials?.[0]?.id ?? assert.fail();
        const worksIn = (ms: number) =>
          europe.parts.access.known.holderOf(id, epochMs(fleet.clock.now() + ms)) !== undefined;
        await regions.settle();

        await america.call(operation, deploy);
        await europe.call("FailOver", { from });
        assert.equal(worksIn(2 * dayMs), true);
        await europe.push(from);
        await regions.settle();

        assert.deepEqual([worksIn(0), worksIn(dayMs)], [operation === "RenewServiceToken", false]);
      });
    }
  }
});

describe("a service token in a region that does not manage identities", () => {
  it("keeps its environment from being deleted until it is revoked", async () => {
    regions = await ProtectedFleet.open();
    const { america, europe } = regions;
    const secretId = "local/dev/.environment";
    const token = { prefix: "local/dev/", name: "deploy" };
    await america.call("CreateServiceToken", token);
    await regions.settle();
    const tags = [{ key: definitionTag, value: "true" }];
    const clientRequestToken = crypto.randomUUID();
    await europe.call("CreateSecret", {
      name: secretId,
      secretString: "{}",
      tags,
      clientRequestToken,
    });

    assert.equal(
      await outcomeOf(europe.call("DeleteSecret", { secretId })),
      "service_tokens_elsewhere",
    );

    await america.call("RevokeServiceToken", token);
    await regions.settle();
    await europe.call("DeleteSecret", { secretId });
  });
});
