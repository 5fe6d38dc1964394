// The search of trusting service tokens passes, and reaches each rule.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { seekTrustFaults } from "./seek-trust-faults.ts";

const cases = {
  create: ["yes", "access_denied", "provider_not_for_owners", "service_token_trust_exists"],
  job: [
    ...["yes", "no trust", "no: provider deleted", "no: single sign-on", "no: closed"],
    ...["no: another issuer", "no: expired", "no: disabled", "overruled by a binding"],
    ...["overruled by tied bindings", "overruled by a disabled binding", "yes: in a subfolder"],
  ],
};

describe("trusting service tokens under random changes", () => {
  it("give and take nothing outside their own folder", async () => {
    const counts = await seekTrustFaults({ seed: 1, cases: 1_600 });

    const missed = Object.entries(cases)
      .flatMap(([subject, verdicts]) => verdicts.map((each) => `${subject} ${each}`))
      .filter((each) => !(each in counts));
    assert.deepEqual(missed, []);
  });
});
