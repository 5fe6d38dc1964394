// The credentials in `administratorFile`. Replacing the file ends the old ones within a second.
import { isDeepStrictEqual } from "node:util";
import { administratorCredentials, type CredentialStore } from "../core/api/auth/credentials.ts";
import { messageOf } from "../base/errors.ts";
import { follow } from "../base/followed-file.ts";
import type { Log } from "../core/observability/log.ts";
import { loadAdministrator, type Configuration } from "./config/config.ts";

/** Throws `ConfigurationError` if the file is unusable now. Later, the last usable one stays. */
export function followedAdministrator(
  { account, administratorFile: file }: Configuration,
  log: Log,
): CredentialStore {
  if (file === undefined) return administratorCredentials(undefined);
  const loaded = loadAdministrator(file);
  const first = administratorCredentials({ ...loaded, account });
  let known: object = loaded;
  const current = follow(first, () => {
    const found = attempt(file);
    if (isDeepStrictEqual(found, known)) return undefined;
    known = found;
    if ("reason" in found) {
      log.warn("The administrator's file is unusable; its last credentials stay valid", found);
      return undefined;
    }
    log.notice("Loaded the administrator's file again", {});
    return administratorCredentials({ ...found, account });
  });
  return {
    usedSignatures: first.usedSignatures,
    signer: (...request) => current().signer(...request),
    bearerToken: (token) => current().bearerToken(token),
    get administratorKeyId() {
      return current().administratorKeyId;
    },
  };
}

function attempt(file: string): ReturnType<typeof loadAdministrator> | { reason: string } {
  try {
    return loadAdministrator(file);
  } catch (error) {
    return { reason: messageOf(error) };
  }
}
