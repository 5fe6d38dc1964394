// How much fits into one page of an answer. Nearly all pages are far from full: their parts are
// encoded, to be measured, only once an estimate from above leaves doubt.
import { encodeResponse } from "./codec.ts";
import { membersBytesMost } from "./encode-json.ts";
import { operations, type OperationName, type ResponseOf } from "./operations.ts";

/**
 * As JSON, which is the longer of the two encodings. With the token beside them the parts stay
 * below 3 MiB: a gRPC client takes 4 MiB unless told otherwise.
 */
const roomBytes = 3 * 1024 * 1024 - 16 * 1024;

export class AnswerRoom<Name extends OperationName> {
  readonly #operation: Name;
  readonly #unmeasured: ResponseOf<Name>[] = [];
  #estimatedBytes = 0;
  #measuredBytes = 0;

  constructor(operation: Name) {
    this.#operation = operation;
  }

  /**
   * Whether a part, given as an answer of its own, fits beside those before it. The first always
   * does: the model bounds its texts.
   */
  takes(part: ResponseOf<Name>): boolean {
    this.#unmeasured.push(part);
    this.#estimatedBytes += membersBytesMost(part, operations[this.#operation].output);
    if (this.#estimatedBytes <= roomBytes) return true;

    for (const each of this.#unmeasured.splice(0)) {
      const json = encodeResponse(this.#operation, each);
      this.#measuredBytes += json.length;
      json.fill(0);
    }
    return this.#measuredBytes <= roomBytes;
  }
}
