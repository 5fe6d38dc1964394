// What a key service needs besides its region, for tests: an unseal key as if from a file, and
// timers that go off when they are told to.
import type { KeyringServiceDeps } from "../../src/core/services/unsealing/keyring-service.ts";
import type { UnsealKeySource } from "../../src/core/services/unsealing/unseal-key-sources.ts";
import { SecretKey } from "../../src/core/crypto/secret-key.ts";
import { SetTimers } from "./set-timers.ts";

export function keyInHand(
  unsealKey: SecretKey | undefined,
  timers = new SetTimers(),
): Pick<KeyringServiceDeps, "sources" | "later" | "onTrouble" | "onJobError"> {
  return {
    sources: unsealKey === undefined ? [] : [sourceOf(unsealKey)],
    later: timers.later,
    onTrouble: () => undefined,
    onJobError: (error) => {
      throw error;
    },
  };
}

function sourceOf(key: SecretKey): UnsealKeySource {
  const copy = (): SecretKey => SecretKey.take(Uint8Array.from(key.reveal()));
  return {
    kind: "key_file",
    fetch: () => Promise.resolve(copy()),
    draw: () => Promise.resolve({ unsealKey: copy(), source: undefined }),
  };
}
