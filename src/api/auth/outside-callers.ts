// Callers who are known elsewhere: by a token of their own platform, or by a client certificate.
import type { Principal } from "../../access/principal.ts";
import type { Clock } from "../../base/clock.ts";
import type { Log } from "../../observability/log.ts";
import type { KnownPrincipals } from "../../services/authorization/known-principals.ts";
import {
  principalFor,
  type OutsideIdentity,
} from "../../services/authorization/outside-identity.ts";
import { mayBeAsked } from "../../services/access/provider-check.ts";
import type { FunctionRules } from "../../services/function-address.ts";
import type { ShownCredential } from "./refused-sign-ins.ts";
import { fetchKeys } from "./fetch-keys.ts";
import { ProviderKeys } from "./provider-keys.ts";
import { identityIn, ShownCertificates } from "./shown-certificates.ts";
import { TokenProofs } from "./token-proofs.ts";

export interface OutsideCallerParts {
  readonly known: KnownPrincipals;
  readonly account: string;
  readonly clock: Clock;
  readonly rules: FunctionRules;
  readonly log: Pick<Log, "warn">;
}

/** Of other platforms; ours begin otherwise. */
const tokenForm = /^eyJ[\w-]+\.[\w-]+\.[\w-]+$/;

export class OutsideCallers {
  readonly #parts: OutsideCallerParts;
  readonly #proofs: TokenProofs;
  readonly certificates = new ShownCertificates();

  constructor(parts: OutsideCallerParts) {
    const { known, clock, rules, log } = parts;
    this.#parts = parts;
    this.#proofs = new TokenProofs({
      providerOf: (issuer) => known.identityProviderOf(issuer),
      keys: new ProviderKeys({
        clock,
        fetchKeys: (url, ca) =>
          mayBeAsked(url, rules)
            ? fetchKeys(url, ca)
            : Promise.reject(new Error("The configuration of this node does not allow its URL")),
        onTrouble: (provider, error) => {
          const reason = error instanceof Error ? error.message : undefined;
          log.warn(`The keys of the identity provider ${provider} cannot be had`, { reason });
        },
      }),
      clock,
    });
  }

  /** Nothing when there is nothing to wait for before the two below are asked. */
  prove(token: string): Promise<void> | undefined {
    return tokenForm.test(token) ? this.#proofs.prove(token) : undefined;
  }

  /** Whom a token stands for that was proved. */
  byToken(token: string): Principal | undefined {
    const identity = tokenForm.test(token) ? this.#proofs.identityOf(token) : undefined;
    return identity && principalFor(identity, this.#parts);
  }

  /** Why neither is anybody here. */
  whyNot({ token = "", peer = "" }: ShownCredential): string | undefined {
    if (tokenForm.test(token)) {
      const identity = this.#proofs.identityOf(token);
      if (identity !== undefined) return unbound(identity);
      return `The token proves nothing: ${this.#proofs.faultOf(token) ?? "it has ended"}.`;
    }
    const certificate = token === "" ? this.certificates.get(peer) : undefined;
    if (certificate === undefined) return undefined;
    const { known, clock } = this.#parts;
    const issuer = (name: string) => known.identityProviderOf(name);
    const identity = identityIn(certificate, issuer, clock.now());
    if (identity !== undefined) return unbound(identity);
    return "No identity provider of this region has issued the client certificate, for now.";
  }

  /** Whom the certificate stands for that was shown on the connection of a call. */
  byCertificate(peer: string): Principal | undefined {
    const { known, clock } = this.#parts;
    const shown = this.certificates.get(peer);
    const identity =
      shown && identityIn(shown, (issuer) => known.identityProviderOf(issuer), clock.now());
    return identity && principalFor(identity, this.#parts);
  }
}

const namingClaims = ["sub", "uri", "dns"];
const shownLength = 200;

function unbound({ provider, claims }: OutsideIdentity): string {
  const names = namingClaims.flatMap((name) =>
    (claims.get(name) ?? []).map((value) => `${name}=${value.slice(0, shownLength)}`),
  );
  const who = `The identity provider ${provider.name} vouches for ${names.join(", ")}`;
  return `${who}, and no principal that is not disabled is bound to it alone.`;
}
