// Where the name of a function's host leads, looked at before anything is sent there: whoever
// registers a function, or answers for its name, must not reach this machine's own services.
import type { LookupAddress } from "node:dns";
import { lookup } from "node:dns/promises";
import { mayBeAt, type HostRules } from "../../services/function-address.ts";
import { RotationError } from "../functions/rotation-function.ts";
import { codeOf } from "../functions/target-failure.ts";

/** Throws `RotationError`. An address is its own name. */
export async function checkedAddresses(
  host: string,
  rules: HostRules,
): Promise<readonly LookupAddress[]> {
  const addresses = await lookup(host, { all: true }).catch((error: unknown) => {
    throw new RotationError("transport", `The host ${host} was not found: ${codeOf(error)}.`);
  });
  if (addresses.every(({ address }) => mayBeAt(address, host, rules))) return addresses;
  throw new RotationError(
    "misconfigured",
    `The host ${host} is this machine or on its link, where the configuration allows no function.`,
  );
}
