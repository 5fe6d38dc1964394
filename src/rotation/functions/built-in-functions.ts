// The rotation functions that holdfast brings along, by name.
import type { HostRules } from "../../services/function-address.ts";
import { alternatingUsers } from "./alternating-users.ts";
import { enginesByName } from "./engines/engines-by-name.ts";
import { oauthFunctionName, oauthRefreshToken } from "./oauth-refresh-token.ts";
import { randomValue } from "./random-value.ts";
import type { RotationFunction } from "./rotation-function.ts";
import { singleUser } from "./single-user.ts";
import { inOwnProcess } from "./target-process.ts";

const functions: readonly RotationFunction[] = [
  ...Array.from(enginesByName, ([name, engine]) => [
    singleUser(`${name}-single-user`, inOwnProcess(name, engine)),
    alternatingUsers(`${name}-alternating-users`, inOwnProcess(name, engine)),
  ]).flat(),
  randomValue,
];

const byName = new Map(functions.map((each) => [each.name, each]));

/** In the order in which a person should read them. */
export const builtInFunctionNames: readonly string[] = [...byName.keys(), oauthFunctionName];

/** `rules`: where a function may send HTTP requests. */
export function builtInFunction(
  name: string,
  rules: HostRules = { plainOnLoopback: false, hosts: undefined },
): RotationFunction | undefined {
  return name === oauthFunctionName ? oauthRefreshToken(rules) : byName.get(name);
}
