// Requests that somebody signed, changed by somebody who knows how they are signed and has no key:
// each is well-formed, says something else than what was signed, and is refused.
import type { CredentialStore, Signer } from "../../src/core/api/auth/credentials.ts";
import {
  headerOf,
  withExtraHeader,
  withHeader,
  withoutHeader,
} from "../core/transport/https/signed-request.ts";
import type { RawRequest } from "../core/transport/https/signed-request.ts";
import { join } from "./byte-mutator.ts";
import type { Chance } from "./chance.ts";
import { Finding, type Verdict } from "./finding.ts";
import { knownSigner, meaningOf, parsed, signed, verdictOn, written } from "./sigv4-target.ts";
import type { FuzzInput, Target } from "./target.ts";

type Forgery = (request: RawRequest, chance: Chance, other: RawRequest) => RawRequest;

const authorization = "authorization";
const letters = "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ-_./";
const hexadecimal = letters.slice(0, 16);
const time = "x-amz-date";

const forgeries: readonly Forgery[] = [
  // The body: a bit, a byte more or less, or another's.
  (request, chance) => withBody(request, flipped(request.body, chance)),
  (request, chance) => {
    const at = chance.below(request.body.length);
    const { body } = request;
    return withBody(request, join(body.subarray(0, at), body.subarray(at + 1)));
  },
  (request, chance) => {
    const at = chance.below(request.body.length + 1);
    const { body } = request;
    const added = Uint8Array.of(chance.below(256));
    return withBody(request, join(body.subarray(0, at), added, body.subarray(at)));
  },
  (request, _chance, { body }) => withBody(request, body),
  // What a header says: another letter, or what it says in another request.
  (request, chance) => {
    const [name, value] = chance.pick(request.headers);
    return withHeader(request, name, withLetter(value, chance, letters));
  },
  (request, chance, other) => {
    const [name] = chance.pick(other.headers);
    return withHeader(request, name, headerOf(other, name));
  },
  // The signature: another digit, another's, or any.
  (request, chance) => signedWith(request, withLetter(signatureOf(request), chance, hexadecimal)),
  (request, _chance, other) => signedWith(request, signatureOf(other)),
  (request, chance) =>
    signedWith(request, Array.from({ length: 64 }, () => letter(chance, hexadecimal)).join("")),
  // Who signs, and for when.
  (request, chance) =>
    withAuthorization(request, (text) =>
      text.replace(
        /Credential=\w+/,
        (id) => `Credential=${withLetter(id.slice(11), chance, letters.slice(0, 62))}`,
      ),
    ),
  (request, chance) => {
    const seconds = String(chance.below(60)).padStart(2, "0");
    return withHeader(request, time, headerOf(request, time).replace(/\d\dZ$/, `${seconds}Z`));
  },
  // What is signed: one name fewer, with its header or without; a header more, named or not.
  (request, chance) => withoutName(request, chance.pick(namesOf(request))),
  (request, chance) => {
    const name = chance.pick(namesOf(request));
    return withoutHeader(withoutName(request, name), name);
  },
  (request, chance) => {
    const name = `x-amz-${chance.pick(["meta-b", "security-token", "source", "z"])}`;
    const more = withExtraHeader(request, name, String(chance.below(1_000)));
    return chance.once(2) ? more : withNames(more, [...namesOf(more), name].sort());
  },
];

const signedContents: ReadonlySet<string> = new Set(signed.map(contentOf));

export const forgedTarget: Target = {
  name: "forged",
  make: (chance) => {
    let forged = chance.pick(signed);
    do forged = chance.pick(forgeries)(forged, chance, chance.pick(signed));
    while (
      // What happens to come to the same is no forgery.
      signedContents.has(contentOf(forged))
    );
    return { label: "POST /", bytes: written(forged) };
  },
  open: async () => {
    const credentials = withKeptKeys(knownSigner());
    return { run: async (input) => run(input, credentials) };
  },
};

/** Making a key for a day takes longer than all the rest of a refusal. */
function withKeptKeys(credentials: CredentialStore): CredentialStore {
  const signers = new Map<string, Signer>();
  return {
    ...credentials,
    signer: (accessKeyId, scope) => {
      const name = `${accessKeyId} ${scope.time.slice(0, 8)}`;
      const signer = signers.get(name) ?? credentials.signer(accessKeyId, scope);
      signers.set(name, signer);
      return signer;
    },
  };
}

function run({ bytes }: FuzzInput, credentials: CredentialStore): Verdict {
  const verdict = verdictOn(parsed(bytes), credentials);
  if (verdict === "taken") throw new Finding("a request is taken that was changed");
  return verdict;
}

/** All that a change can be seen by: who signed what, with which signature. */
function contentOf(request: RawRequest): string {
  return `${headerOf(request, authorization)}\n${meaningOf(request.headers, request.body)}`;
}

function withBody(request: RawRequest, body: Uint8Array): RawRequest {
  return withHeader({ ...request, body }, "content-length", String(body.length));
}

function flipped(bytes: Uint8Array, chance: Chance): Uint8Array {
  const at = chance.below(bytes.length);
  const changed = Uint8Array.from(bytes);
  changed[at] = (changed[at] ?? 0) ^ (1 << chance.below(8));
  return changed;
}

function letter(chance: Chance, among: string): string {
  return among.charAt(chance.below(among.length));
}

function withLetter(text: string, chance: Chance, among: string): string {
  const at = chance.below(text.length);
  return text.slice(0, at) + letter(chance, among) + text.slice(at + 1);
}

function withAuthorization(request: RawRequest, change: (text: string) => string): RawRequest {
  return withHeader(request, authorization, change(headerOf(request, authorization)));
}

function signatureOf(request: RawRequest): string {
  return headerOf(request, authorization).slice(-64);
}

function signedWith(request: RawRequest, signature: string): RawRequest {
  return withAuthorization(request, (text) => text.slice(0, -64) + signature);
}

function namesOf(request: RawRequest): readonly string[] {
  const [, names = ""] = /SignedHeaders=([^ ,]*)/.exec(headerOf(request, authorization)) ?? [];
  return names.split(";");
}

function withNames(request: RawRequest, names: readonly string[]): RawRequest {
  return withAuthorization(request, (text) =>
    text.replace(/SignedHeaders=[^ ,]*/, `SignedHeaders=${names.join(";")}`),
  );
}

function withoutName(request: RawRequest, name: string): RawRequest {
  return withNames(
    request,
    namesOf(request).filter((each) => each !== name),
  );
}
