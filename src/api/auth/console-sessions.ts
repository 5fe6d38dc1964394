// Sessions of the web console. The cookie is the session, so it is valid on every node; the idle
// limit works by replacing the cookie while the user is active.
import type { Principal } from "../../access/principal.ts";
import type { Clock } from "../../base/clock.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import { decryptConsoleToken, encryptConsoleToken } from "../../services/access/console-tokens.ts";
import { standingOf, type KnownPrincipals } from "../../services/authorization/known-principals.ts";
import { requireKeyring, type KeyringHolder } from "../../services/parts.ts";

export interface ConsoleSessionDeps {
  readonly keys: KeyringHolder;
  readonly known: KnownPrincipals;
  readonly clock: Pick<Clock, "now">;
  readonly idleMs: number;
  readonly lifetimeMs: number;
}

/** Every method throws `node_locked` on a sealed node. */
export class ConsoleSessions {
  readonly #deps: ConsoleSessionDeps;

  constructor(deps: ConsoleSessionDeps) {
    this.#deps = deps;
  }

  /** Returns the cookie's value. */
  start(principal: Principal): string {
    const { keys, clock, lifetimeMs } = this.#deps;
    const now = clock.now();
    const session = { principal, expiresAt: now + lifetimeMs, activeAt: now };
    return encryptConsoleToken(requireKeyring(keys), "session", session);
  }

  /** Throws `credentials_expired`. */
  principalOf(cookie: string): Principal | undefined {
    const { keys, known, clock, idleMs } = this.#deps;
    const session = decryptConsoleToken(requireKeyring(keys), "session", cookie);
    if (session === undefined) return undefined;
    const { principal, expiresAt, activeAt } = session;
    const now = clock.now();
    if (Math.min(expiresAt, activeAt + idleMs) <= now) throw refuseCall("credentials_expired", {});
    return typeof standingOf(principal, known, now) === "string" ? undefined : principal;
  }

  /** The same session, active now. Only for a cookie that `principalOf` has just accepted. */
  renew(cookie: string): string | undefined {
    const { keys, clock } = this.#deps;
    const keyring = requireKeyring(keys);
    const session = decryptConsoleToken(keyring, "session", cookie);
    return (
      session && encryptConsoleToken(keyring, "session", { ...session, activeAt: clock.now() })
    );
  }
}
