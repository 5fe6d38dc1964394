// A platform that issues OIDC tokens to its workloads, and the real authentication of such a token.
// Its keys are given to the region, so nothing is fetched.
import { generateKeyPairSync } from "node:crypto";
import { SignJWT } from "jose";
import { RefusedError, type Refusal } from "../../../src/contract/errors/errors.ts";
import type { Principal } from "../../../src/core/access/principal.ts";
import { Authenticator } from "../../../src/core/api/auth/authenticator.ts";
import { administratorCredentials } from "../../../src/core/api/auth/credentials.ts";
import type { ServiceDeps } from "../../../src/core/services/deps.ts";
import { nodeId } from "../../../src/base/ids.ts";
import { nodeCaller } from "../../../src/core/services/node-caller.ts";
import { Dispatcher } from "../../../src/core/services/dispatch/dispatcher.ts";
import { serviceHandlers } from "../../support/service-handlers.ts";

const { publicKey, privateKey } = generateKeyPairSync("ed25519");
const keys = JSON.stringify({ keys: [publicKey.export({ format: "jwk" })] });

/** The request that makes a region trust the platform of this name. */
export function describePlatform(name: string) {
  const issuer = `https://127.0.0.1:1/${name}`;
  return { provider: `provider/${name}`, issuer, audience: "holdfast", keys };
}

export interface Job {
  readonly platform: string;
  readonly subject: string;
  readonly folder?: string | undefined;
  readonly claims?: Readonly<Record<string, string>>;
}

/** The token is valid for a day. */
export function signToken({ platform, subject, claims }: Job, now: number): Promise<string> {
  const { issuer: iss, audience: aud } = describePlatform(platform);
  return new SignJWT({ ...claims, iss, aud, sub: subject })
    .setProtectedHeader({ alg: "EdDSA" })
    .setIssuedAt(new Date(now))
    .setExpirationTime(new Date(now + 86_400_000))
    .sign(privateKey);
}

/** Authenticates jobs at one node. */
export class JobEntrance {
  readonly #deps: ServiceDeps;
  readonly #authenticator: Authenticator;
  readonly #tokens = new Map<string, string>();

  constructor(deps: ServiceDeps) {
    this.#deps = deps;
    this.#authenticator = new Authenticator({
      ...deps.access,
      credentials: administratorCredentials(undefined),
      console: { principalOf: () => undefined },
      rules: deps.functionRules,
      account: deps.identity.account,
      clock: deps.clock,
      log: { warn: () => undefined },
    });
  }

  /** Returns the principal as which the job acts, or what the job is told instead. */
  async enter(job: Job): Promise<{ caller?: Principal; refusal?: Refusal }> {
    const now = this.#deps.clock.now();
    const key = JSON.stringify([job.platform, job.subject, job.claims, now]);
    const token = this.#tokens.get(key) ?? (await signToken(job, now));
    this.#tokens.set(key, token);
    const credential = { isPresent: true, token, certificate: undefined, environment: job.folder };
    await this.#authenticator.prepare(credential);
    try {
      return { caller: this.#authenticator.identify(credential) };
    } catch (error) {
      if (error instanceof RefusedError) return { refusal: error.refusal };
      throw error;
    }
  }
}

/** Does what the node's job does with the uses that it has buffered. */
export async function reportUses({ parts }: { readonly parts: ServiceDeps }): Promise<void> {
  const { uses } = parts.access;
  const caller = nodeCaller(parts, nodeId("n1"), { deadlineMs: Infinity });
  const dispatcher = new Dispatcher(parts, serviceHandlers);
  for (let batch = uses.batch(10); batch !== undefined; batch = uses.batch(10)) {
    await dispatcher.call("NoteCredentialUses", caller, batch);
    uses.settle(batch);
  }
}
