// The encrypted files of offline copies. docs/reference/formats.md has their names and format.
import { createCipheriv, createDecipheriv, createHash, randomBytes } from "node:crypto";
import {
  closeSync,
  existsSync,
  linkSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  readSync,
  renameSync,
  rmSync,
  statSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { TextError } from "../../base/text-file.ts";
import { writeWholeFile } from "../../base/whole-file.ts";
import { attempt } from "../core/attempt.ts";
import { profilesPath, type Profile } from "../core/profiles.ts";

export interface CopyFile {
  readonly name: string;
  /** Both are from the header, which only `decryptCopy` authenticates. */
  readonly savedAt: number;
  readonly periodMs: number;
}

const formatVersion = 1;
const [savedAtOffset, periodOffset, nonceOffset, headerBytes] = [1, 7, 11, 23];
const [keyBytes, tagBytes] = [32, 16];
/** Listed in docs/reference/limits.md. */
const maxBytes = 16 * 1024 * 1024;

function pathOf(name = ""): string {
  return join(dirname(profilesPath()), "offline", name);
}

/** One of the three parts of a file's name. */
export function namePart(...subject: readonly unknown[]): string {
  return createHash("sha256").update(JSON.stringify(subject)).digest("hex").slice(0, 24);
}

/** The first part. It outlasts a profile's token, so that a new sign-in finds the same copies. */
export function ownerOf({ endpoint, principal, token }: Partial<Profile>): string {
  return principal === undefined ? namePart(token) : namePart(endpoint, principal);
}

/** The latest first. */
export function listCopies(prefix: string): CopyFile[] {
  const names = existsSync(pathOf()) ? attempt(() => readdirSync(pathOf())) : [];
  return (names ?? [])
    .filter((name) => name.startsWith(prefix))
    .flatMap((name) => attempt(() => headerOf(name)) ?? [])
    .sort((one, other) => other.savedAt - one.savedAt);
}

function headerOf(name: string): CopyFile {
  const [header, descriptor] = [Buffer.alloc(headerBytes), openSync(pathOf(name), "r")];
  attempt(() => readSync(descriptor, header));
  closeSync(descriptor);
  return {
    name,
    savedAt: header.readUIntBE(savedAtOffset, 6),
    periodMs: header.readUInt32BE(periodOffset),
  };
}

/** A file without a header may be one that another process is just writing. */
export function isExpired({ savedAt, periodMs }: CopyFile): boolean {
  return periodMs > 0 && Math.abs(Date.now() - savedAt) >= periodMs;
}

/** Never throws: a read-only folder must not stop a program. */
export function deleteCopies(files: readonly CopyFile[]): void {
  for (const { name } of files) {
    attempt(() => {
      rmSync(pathOf(name));
    });
  }
}

/** Also those that its token made before it was stored in the profile. */
export function deleteCopiesOf(profile: Profile): void {
  deleteCopies([ownerOf(profile), ownerOf({ token: profile.token })].flatMap(listCopies));
}

function storedKey(): Buffer | undefined {
  const path = `${pathOf()}.key`;
  return attempt(() => (statSync(path).size === keyBytes ? readFileSync(path) : undefined));
}

/** Of several first runs, one creates the key. Only a damaged one is replaced. */
function newKey(): Buffer {
  const [path, key] = [`${pathOf()}.key`, randomBytes(keyBytes)];
  const draft = `${path}.${process.pid}`;
  writeWholeFile(draft, key, "owner");
  attempt(() => {
    linkSync(draft, path);
  });
  const stored = storedKey();
  if (stored === undefined) renameSync(draft, path);
  else rmSync(draft);
  return stored ?? key;
}

/** Throws if it cannot. It does not wait for the disk, because a torn file fails to decrypt. */
export function writeCopy({ name, savedAt, periodMs }: CopyFile, text: string): void {
  mkdirSync(pathOf(), { recursive: true, mode: 0o700 });
  const header = randomBytes(headerBytes);
  header.writeUInt8(formatVersion);
  header.writeUIntBE(savedAt, savedAtOffset, 6);
  header.writeUInt32BE(periodMs, periodOffset);
  const cipher = createCipheriv(
    "aes-256-gcm",
    storedKey() ?? newKey(),
    header.subarray(nonceOffset),
  );
  cipher.setAAD(Buffer.concat([header, Buffer.from(name)]));
  const bytes = Buffer.concat([header, cipher.update(text), cipher.final(), cipher.getAuthTag()]);
  if (bytes.length > maxBytes) throw new TextError(`it is larger than ${maxBytes} bytes`);
  writeWholeFile(pathOf(name), bytes, "owner");
}

/** Undefined unless the file is intact, and was written under this name with this key. */
export function decryptCopy({ name }: CopyFile): string | undefined {
  return attempt(() => {
    const key = storedKey();
    if (key === undefined || statSync(pathOf(name)).size > maxBytes) return undefined;
    const bytes = readFileSync(pathOf(name));
    if (bytes[0] !== formatVersion) return undefined;
    const header = bytes.subarray(0, headerBytes);
    const cipher = createDecipheriv("aes-256-gcm", key, header.subarray(nonceOffset), {
      authTagLength: tagBytes,
    });
    cipher.setAAD(Buffer.concat([header, Buffer.from(name)])).setAuthTag(bytes.subarray(-tagBytes));
    return Buffer.concat([
      cipher.update(bytes.subarray(headerBytes, -tagBytes)),
      cipher.final(),
    ]).toString();
  });
}
