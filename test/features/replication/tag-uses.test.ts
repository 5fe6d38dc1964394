// Whether a change of a tag gives or takes access, for each way in which a policy can depend on it.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { effectOf, tagUsesIn } from "../../../src/features/replication/restrictions/tag-uses.ts";
import { policyText } from "../../core/access/example-policy.ts";
import { allow, deny } from "./protected-fleet.ts";

const [tag, team] = ["aws:ResourceTag/env", "${aws:PrincipalTag/team}"];
const asVariable = `arn:aws:secretsmanager:*:*:secret:\${${tag}}/*`;
const when = (operator: string, key: string, value: string) => ({ [operator]: { [key]: value } });

describe("the effect of changing a tag", () => {
  // From "a" to "b", from "a" to none, and from none to "a".
  for (const [what, statement, expected] of [
    ["a fixed value", allow("*", "*", when("StringEquals", tag, "a")), "takes takes gives"],
    ["another tag", allow("*", "*", when("StringEquals", `${tag}2`, "a")), "none none none"],
    ["a Deny", deny("*", "*", when("StringEquals", tag, "b")), "takes none none"],
    ["a variable", allow("*", "*", when("StringEquals", tag, `${team}-prod`)), "both takes gives"],
    ["a negated Deny", deny("*", "*", when("StringNotEquals", tag, team)), "both takes gives"],
    ["IfExists", allow("*", "*", when("StringEqualsIfExists", tag, team)), "both gives takes"],
    [
      "the tag as a value",
      allow("*", "*", when("StringLike", "aws:username", `\${${tag}}`)),
      "both takes gives",
    ],
    [
      "a default",
      allow("*", "*", when("StringLike", "aws:username", `\${${tag}, 'c'}`)),
      "both both both",
    ],
    ["the tag in a resource", allow("*", asVariable), "both takes gives"],
    [
      "the tag in NotResource",
      { Effect: "Allow", Action: "*", NotResource: asVariable },
      "both gives takes",
    ],
  ] as const) {
    it(`is known for ${what}`, () => {
      const uses = tagUsesIn(policyText(statement), "identity");
      const effects = (
        [
          ["a", "b"],
          ["a", undefined],
          [undefined, "a"],
        ] as const
      ).map((change) => {
        const { takes, gives } = effectOf(uses, "Env", change);
        return [
          ["none", "gives"],
          ["takes", "both"],
        ][Number(takes)]?.[Number(gives)];
      });

      assert.equal(effects.join(" "), expected);
    });
  }
});
