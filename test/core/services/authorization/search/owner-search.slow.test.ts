// The search of owners passes, and reaches each rule.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { seekOwnerFaults } from "./seek-owner-faults.ts";

const ofIssuing = [
  ...["yes", "no: manager", "no: temporary owner"],
  ...["no: Deny within the grant", "no: Deny within the share"],
];
const ofEnding = ["yes", "no: manager", "no: temporary owner"].map(
  (each) => `${each}: ends an ownership`,
);
const cases = {
  PutGrant: ["yes: own", "no: own: manager", "no: own: temporary owner", ...ofEnding],
  DeleteGrant: ofEnding,
  CreateServiceToken: ofIssuing,
  RenewServiceToken: ofIssuing,
  RevokeServiceToken: ["yes", "no: manager"],
  ListServiceTokens: ["some"],
  CreateWebhook: ["yes", "no: manager", "no: another's prefix", "no: every secret"],
  DeleteWebhook: ["yes", "no: manager", "no: another's prefix"],
  ListWebhooks: ["some"],
  TestAccess: ["yes: themselves", "yes: owner", "no"],
  GetSecretValue: ["yes", "yes: share", "no", "no: Deny"],
  token: [
    "write yes",
    "write no",
    "read yes: share",
    "read no: Deny",
    "manage no",
    "trusts a workload",
  ],
  "named by": [
    ...["policy", "group", "group's grant", "resource policy", "trust policy"].map(
      (each) => `${each}: yes`,
    ),
    "second grant: validation_failed",
  ],
};

describe("owners, service tokens and webhooks under random calls", () => {
  it("have exactly the rights that the model gives them", async () => {
    const counts = await seekOwnerFaults({ seed: 1, cases: 3_600 });

    const missed = Object.entries(cases)
      .flatMap(([subject, verdicts]) => verdicts.map((each) => `${subject} ${each}`))
      .filter((each) => !(each in counts));
    assert.deepEqual(missed, []);
  });
});
