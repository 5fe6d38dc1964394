// Resolves a function's registration to the function: built in, or served over HTTPS or gRPC.
import {
  functionAddress,
  type FunctionRules,
  type HostRules,
} from "../../core/services/outbound-hosts.ts";
import type { FunctionPlace } from "./operations/rotation-functions.ts";
import { allowedAddresses, routeTo } from "./external/post.ts";
import { invokeGrpc } from "./external/grpc-function.ts";
import {
  externalFunction,
  invokeLambda,
  requireListening,
  type StepName,
  type TokenCall,
} from "./external/external-function.ts";
import { alternatingUsers } from "./strategies/alternating-users.ts";
import { enginesByName } from "./engines/engines-by-name.ts";
import { findingsOf } from "./functions/four-steps.ts";
import { randomValue } from "./functions/new-password.ts";
import { oauthFunctionName, oauthRefreshToken } from "./external/oauth-refresh-token.ts";
import { misconfigured, type RotationFunction } from "./functions/rotation-function.ts";
import { singleUser } from "./strategies/single-user.ts";
import { inOwnProcess } from "./engines/target-process.ts";
import { proxyFor } from "../../base/outbound-proxy.ts";

/**
 * Throws `RotationError` if this release lacks the function or `rules` forbid calling it. The rules
 * may have changed since the function was registered.
 */
export function functionAt(place: FunctionPlace, rules: FunctionRules): RotationFunction {
  const { name, builtin, url, authorities } = place;
  if (builtin !== undefined) {
    const found = builtInFunction(builtin, rules);
    if (found !== undefined) return found;
    throw misconfigured(
      `This release has no rotation function ${builtin}. Upgrade the node, or choose another function.`,
    );
  }
  const address = functionAddress(place, rules);
  if (typeof address === "string") throw misconfigured(address);
  const invoke = async (step: StepName, call: TokenCall): Promise<void> => {
    await (url === undefined
      ? invokeGrpc(
          { ...address, addresses: await allowedAddresses(address.host, rules), authorities },
          step,
          call,
        )
      : invokeLambda({ url, addresses: await routeTo(address, rules), authorities }, step, call));
  };
  return {
    ...externalFunction(name, invoke),
    check: ({ signal }) =>
      findingsOf([
        {
          what: "The function's host may be called, and accepts connections.",
          async look() {
            const isDirect = url === undefined || address.isPlain;
            const addresses = await (isDirect
              ? allowedAddresses(address.host, rules)
              : routeTo(address, rules));
            await requireListening(
              { ...address, addresses, signal },
              isDirect ? undefined : proxyFor(address),
            );
            return [
              "The function was not called, because it has no dry run. Watch the first rotation.",
            ];
          },
        },
      ]),
  };
}

const functions: readonly RotationFunction[] = [
  ...Array.from(enginesByName, ([name, engine]) => [
    singleUser(`${name}-single-user`, inOwnProcess(name, engine)),
    alternatingUsers(`${name}-alternating-users`, inOwnProcess(name, engine)),
  ]).flat(),
  randomValue,
];

const byName = new Map(functions.map((each) => [each.name, each]));

/** In display order. */
export const builtInFunctionNames: readonly string[] = [...byName.keys(), oauthFunctionName];

/** `rules`: where a function may send HTTP requests. */
export function builtInFunction(
  name: string,
  rules: HostRules = { plainOnLoopback: false, hosts: undefined },
): RotationFunction | undefined {
  return name === oauthFunctionName ? oauthRefreshToken(rules) : byName.get(name);
}
