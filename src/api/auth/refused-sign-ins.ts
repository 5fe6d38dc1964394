// Whoever is not let in is told no more than that, and an id. By the id, which stands in the audit
// trail too, those who may ask hear why.
import { RefusedError, type Refusal, type RefusalCode } from "../../contract/errors/errors.ts";
import type { Clock } from "../../base/clock.ts";
import { readShownToken, readBearer } from "../../crypto/credential-text.ts";
import type { AuthorizationParts } from "../../services/authorization/authorization.ts";
import { whyRefused } from "../../services/authorization/decisions.ts";

/** What a caller showed, as far as it came. */
export interface ShownCredential {
  readonly accessKeyId?: string | undefined;
  readonly token?: string | undefined;
  /** The far end of the connection, which may have shown a certificate. */
  readonly peer?: string | undefined;
}

interface RefusedSignInParts extends Pick<AuthorizationParts, "known" | "decisions"> {
  readonly clock: Pick<Clock, "now">;
  /** That of the node's configuration, which is in no record. */
  readonly administratorKeyId: string | undefined;
  /** Why nobody is known by a token or a certificate of another platform. */
  readonly whyOutside: (shown: ShownCredential) => string | undefined;
}

const signInCodes: ReadonlySet<RefusalCode> = new Set([
  "missing_authentication",
  "incomplete_signature",
  "invalid_signature",
  "unrecognized_client",
  "credentials_expired",
]);

const keyIdForm = /^(?:HFKA|AKIA|ASIA)[A-Z0-9]{16}$/;

export class RefusedSignIns {
  readonly #parts: RefusedSignInParts;

  constructor(parts: RefusedSignInParts) {
    this.#parts = parts;
  }

  /** The same error; a refusal to let somebody in has the id of its explanation. */
  explained(error: unknown, shown: ShownCredential): unknown {
    if (!(error instanceof RefusedError) || !signInCodes.has(error.refusal.code)) return error;
    if (decisionIn(error) !== undefined) return error;
    const { decisions, clock } = this.#parts;
    const reasons = [`Nobody was let in: ${error.message}`, this.#reasonFor(shown)];
    const decision = decisions.keep({ principal: undefined }, { decidedAt: clock.now(), reasons });
    const { code, facts } = error.refusal;
    // Each of these codes takes one; the compiler cannot pair them across a union.
    return new RefusedError({ code, facts: { ...facts, decision } } as Refusal, { cause: error });
  }

  #reasonFor(shown: ShownCredential): string {
    const { known, clock, whyOutside } = this.#parts;
    const { accessKeyId, token = "" } = shown;
    if (accessKeyId !== undefined) return this.#reasonForKey(accessKeyId);
    const id = readBearer(token)?.accessKeyId ?? readShownToken(token).claim?.id;
    if (id !== undefined) return whyRefused(id, known, clock.now());
    return whyOutside(shown) ?? "What was shown, if anything, has the form of no credential.";
  }

  #reasonForKey(id: string): string {
    const { known, clock, administratorKeyId } = this.#parts;
    if (id === administratorKeyId) {
      return (
        `The access key ${id} is of the administrator in the configuration of this node: it has ` +
        "ended, was not used with its own secret, or what was signed was changed."
      );
    }
    // What has another form may be a secret that somebody put into the wrong place.
    const isRepeatable = keyIdForm.test(id) || known.accessKey(id) !== undefined;
    if (isRepeatable) return whyRefused(id, known, clock.now());
    return "What was shown as the id of an access key has not the form of one.";
  }
}

/** By which id it can be explained why the error was answered, if it is a denial. */
export function decisionIn(error: unknown): string | undefined {
  if (!(error instanceof RefusedError)) return undefined;
  const { code, facts } = error.refusal;
  return code !== "decision_unknown" && "decision" in facts ? facts.decision : undefined;
}
