// Sends every write of secrets that a command makes. The lint rule `no-unchecked-write` leaves a
// command no other way.
//
// Most commands first pass the hazards of a dry run to `consentTo` (effect.ts), which returns a
// `Writer` that knows what the caller has accepted. The server still rejects any other break, such
// as one that arises after the dry run, and the caller then meets that as a hazard too.
import type { Command } from "commander";
import type { HoldfastClient, RequestTo } from "../../client/client.ts";
import type { GuardedMethod, GuardedRequest } from "../../contract/api-client.ts";
import { toRequestFields, type Consent } from "../../contract/consent.ts";
import { sendInBatches, type Change, type ChangeResult, type OnProgress } from "../core/batches.ts";
import { consentOfFlags, sendPastHazards } from "../core/hazards.ts";

export type Reply<Method extends GuardedMethod> = Awaited<ReturnType<HoldfastClient[Method]>>;

/** These fields of a batch's request must be the same in its dry run and in the write. */
export type BatchOptions = Pick<
  RequestTo<"ChangeSecrets">,
  "plainEnvironments" | "protectProduction" | "allowedVariables"
>;

export class Writer {
  readonly #client: HoldfastClient;
  readonly #self: Command;
  readonly #consent: Consent;
  readonly #options: BatchOptions;

  constructor(
    client: HoldfastClient,
    self: Command,
    consent = consentOfFlags(self),
    options: BatchOptions = { protectProduction: true },
  ) {
    this.#client = client;
    this.#self = self;
    this.#consent = consent;
    this.#options = options;
  }

  send<Method extends GuardedMethod>(
    method: Method,
    request: GuardedRequest<Method>,
  ): Promise<Reply<Method>> {
    const call = this.#client[method].bind(this.#client) as (it: object) => Promise<Reply<Method>>;
    const attempt = (consent: Consent) => call({ ...request, ...toRequestFields(method, consent) });
    return sendPastHazards(attempt, this.#self, this.#consent);
  }

  /** Applies any number of changes, and returns one result for each. */
  apply(changes: readonly Change[], onProgress?: OnProgress): Promise<readonly ChangeResult[]> {
    const send = (request: RequestTo<"ChangeSecrets">) =>
      this.send("changeSecrets", { ...request, ...this.#options });
    return sendInBatches(send, changes, { onProgress });
  }
}
