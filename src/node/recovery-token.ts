// The way back in for an operator who has lost every administrator credential.
//
// The node issues the token on its operator socket, which only its own user can open. The token
// depends on no user, policy or other record, so it works whatever became of those, and also in a
// region that may not change its identities. Its digest lives only in this process's memory: a
// token from a restored copy of the region, which has the same keys, is worthless in the original.
import { createHash } from "node:crypto";
import { systemEntropy } from "../base/entropy.ts";
import { isSameSecret } from "../base/same-secret.ts";
import { quotedCommand } from "../contract/commands/remedy.ts";
import { RefusedError } from "../contract/errors/errors.ts";
import type { OperatorResponse } from "../contract/local/node-order.ts";
import type { Principal } from "../core/access/principal.ts";
import type { CredentialStore } from "../core/api/auth/credentials.ts";
import { mintToken, parsePresentedToken } from "../core/crypto/credential-text.ts";
import type { StateView } from "../core/machine/state-view.ts";
import {
  administratorLifetimeMs,
  recoveryCredential,
} from "../core/services/authorization/temporary-administrators.ts";
import type { KeyringHolder, NodeTrail } from "../core/services/deps.ts";
import { decidingRegion } from "../core/services/regions/identity-home.ts";
import { readRecord } from "../core/storage/codecs/record-table.ts";
import { identityHomeId, recordTables } from "../core/storage/codecs/record-tables.ts";
import type { NodeContext } from "./node-context.ts";

interface RecoveryTokenDeps extends Pick<NodeContext, "configuration" | "clock" | "serverCaFile"> {
  readonly view: StateView;
  readonly trail: Pick<NodeTrail, "recordFirst">;
}

export class RecoveryToken {
  readonly #deps: RecoveryTokenDeps;
  #current: { readonly sha256: Uint8Array; readonly principal: Principal } | undefined;

  constructor(deps: RecoveryTokenDeps) {
    this.#deps = deps;
  }

  /** Issues a token, which replaces the previous one. Its audit record is durable first. */
  async issue(keys: Pick<KeyringHolder, "keyring">): Promise<OperatorResponse> {
    const { configuration, clock, trail } = this.#deps;
    const { account, region, nodeId, listen, advertise = listen, tls } = configuration;
    if (keys.keyring() === undefined) {
      const sentence = `The node is sealed, so no token would work. Run ${quotedCommand("unseal")} first`;
      return { kind: "refused", sentence };
    }
    const arn = `arn:aws:iam::${account}:user/operator@${nodeId}`;
    const expiresAt = new Date(clock.now() + administratorLifetimeMs).toISOString();
    try {
      await trail.recordFirst("MakeAdministrator", [{ principal: arn, expiresAt }]);
    } catch (error) {
      if (!(error instanceof RefusedError)) throw error;
      return { kind: "refused", sentence: error.message };
    }
    const { token } = mintToken(systemEntropy);
    this.#current = {
      sha256: createHash("sha256").update(token).digest(),
      principal: { arn, account, kind: "administrator", credential: recoveryCredential(expiresAt) },
    };
    return {
      kind: "administrator",
      token,
      principal: arn,
      expiresAt,
      region,
      endpoint: advertise.grpc,
      caFile: tls.server.managed === true ? tls.peer.ca : this.#deps.serverCaFile,
      identityRegion: this.#identityRegion(),
    };
  }

  /** Returns a store that accepts this token as well as the credentials of `configured`. */
  addTo(configured: CredentialStore): CredentialStore {
    return {
      usedSignatures: configured.usedSignatures,
      signer: (...request) => configured.signer(...request),
      bearerToken: (token) => configured.bearerToken(token) ?? this.#authenticate(token),
      get administratorKeyId() {
        return configured.administratorKeyId;
      },
    };
  }

  #authenticate(token: string): Principal | undefined {
    if (this.#current === undefined) return undefined;
    const { sha256, principal } = this.#current;
    return isSameSecret(parsePresentedToken(token).sha256, sha256) ? principal : undefined;
  }

  #identityRegion(): string {
    const { view, configuration } = this.#deps;
    const home = readRecord(view, recordTables.identityHome, identityHomeId);
    return home === undefined ? configuration.region : decidingRegion(home);
  }
}
