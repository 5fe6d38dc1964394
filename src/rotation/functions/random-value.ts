// The rotation of what nobody has to be told about: the next value is random, and there is no
// target. Of a JSON object only `password` changes.
import { inFourSteps } from "./four-steps.ts";
import { withMembers } from "./json-members.ts";
import { membersIfAny } from "./login.ts";
import { newPassword } from "./new-password.ts";

export const randomValue = inFourSteps("random-value", {
  async next(call, current) {
    const password = await newPassword(call, current);
    return "password" in (membersIfAny(current) ?? {})
      ? withMembers(current, new Map([["password", password]]))
      : password;
  },
  async set() {
    // Only the readers of the secret use this value.
  },
  async test() {
    // There is nowhere to log in.
  },
});
