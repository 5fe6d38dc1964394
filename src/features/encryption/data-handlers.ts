// The six operations of AWS KMS with which applications encrypt and decrypt their own data.
import { assert } from "../../base/assert.ts";
import { Plaintext } from "../../base/plaintext.ts";
import type { EncryptionContext } from "../../contract/encryption-context.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import type { RequestOf } from "../../contract/operations.ts";
import type { AuthorizedCall, HandlersFor } from "../../core/services/operation-call.ts";
import { decrypt, encrypt, type Result } from "./cipher.ts";
import type { KeyUses } from "./key-uses.ts";
import { keyToDecrypt, keyToEncrypt } from "./usable-keys.ts";
import { invalid } from "../../contract/errors/invalid.ts";

type DataOperation =
  | "Encrypt"
  | "Decrypt"
  | "ReEncrypt"
  | "GenerateDataKey"
  | "GenerateDataKeyWithoutPlaintext"
  | "GenerateRandom";

interface Encryption {
  readonly keyId: string;
  readonly encryptionContext?: EncryptionContext;
  readonly dryRun?: boolean | undefined;
}

export function dataHandlers(uses: KeyUses): HandlersFor<DataOperation> {
  return {
    async Encrypt(call, request) {
      const { bytes, key } = await encryptAndNote(call, uses, request, request.plaintext);
      call.subject.key = key;
      return { keyId: key.arn, ciphertextBlob: bytes };
    },

    async Decrypt(call, { ciphertextBlob: ciphertext, keyId: named, encryptionContext, dryRun }) {
      const source = keyToDecrypt(call.deps, { ciphertext, named, dryRun });
      const result = source && decrypt(call, source, encryptionContext);
      if (source === undefined || result === undefined || dryRun === true) {
        result?.bytes.fill(0);
        throw refuseCall("kms_dry_run", {});
      }
      uses.noteInBackground(source);
      call.subject.key = result.key;
      return { keyId: result.key.arn, plaintext: result.bytes, keyMaterialId: result.materialId };
    },

    ReEncrypt: (call, request) => reEncrypt(call, uses, request),
    GenerateDataKey: (call, request) => generateDataKey(call, uses, request),

    async GenerateDataKeyWithoutPlaintext(call, request) {
      const { plaintext, ...response } = await generateDataKey(call, uses, request);
      plaintext.fill(0);
      return response;
    },

    GenerateRandom: async ({ deps }, { numberOfBytes }) => ({
      plaintext: deps.entropy.bytes(numberOfBytes),
    }),
  };
}

async function reEncrypt(call: AuthorizedCall, uses: KeyUses, request: RequestOf<"ReEncrypt">) {
  const { ciphertextBlob: ciphertext, sourceKeyId: named, dryRun } = request;
  const source = keyToDecrypt(call.deps, { ciphertext, named, dryRun });
  const opened = source && decrypt(call, source, request.sourceEncryptionContext);
  using plaintext = Plaintext.take(opened?.bytes ?? new Uint8Array());
  const encryptionContext = request.destinationEncryptionContext;
  const destination = { keyId: request.destinationKeyId, encryptionContext, dryRun };
  // A dry run ends here: this throws once it has checked the destination key.
  const sealed = await encryptAndNote(call, uses, destination, plaintext.reveal());
  assert(source !== undefined && opened !== undefined, "only a dry run lacks a ciphertext");
  uses.noteInBackground(source);
  call.subject.key = opened.key;
  call.subject.secondKey = sealed.key;
  return {
    keyId: sealed.key.arn,
    ciphertextBlob: sealed.bytes,
    sourceKeyId: opened.key.arn,
    sourceKeyMaterialId: opened.materialId,
    destinationKeyMaterialId: sealed.materialId,
  };
}

const bytesOfSpec = { AES_128: 16, AES_256: 32 };

async function generateDataKey(
  call: AuthorizedCall,
  uses: KeyUses,
  request: RequestOf<"GenerateDataKey">,
) {
  const { keySpec, numberOfBytes } = request;
  const length = keySpec === undefined ? numberOfBytes : bytesOfSpec[keySpec];
  if (length === undefined || (keySpec !== undefined && numberOfBytes !== undefined)) {
    throw invalid("keySpec", "be given if numberOfBytes is not, and only then");
  }
  const plaintext = call.deps.entropy.bytes(length);
  const { bytes, key, materialId } = await encryptAndNote(call, uses, request, plaintext);
  call.subject.key = key;
  return { keyId: key.arn, ciphertextBlob: bytes, plaintext, keyMaterialId: materialId };
}

async function encryptAndNote(
  call: AuthorizedCall,
  uses: KeyUses,
  { keyId, encryptionContext, dryRun }: Encryption,
  plaintext: Uint8Array,
): Promise<Result> {
  const usable = keyToEncrypt(call.deps, keyId);
  if (dryRun === true) throw refuseCall("kms_dry_run", {});
  const result = encrypt(call, usable, encryptionContext, plaintext);
  const firstUse = uses.noteEncryption(usable);
  if (firstUse !== undefined) await firstUse;
  return result;
}
