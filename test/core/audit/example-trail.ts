// A trail in a folder that does what the test wants: it can be full, slow or broken.
import { type AuditEvent, serviceEvent } from "../../../src/core/audit/audit-event.ts";
import { AuditTrail, type AuditTrailDeps } from "../../../src/core/audit/audit-trail.ts";
import type { TrailFolder } from "../../../src/core/audit/trail-writer.ts";
import type { IsSigned } from "../../../src/core/audit/trail-signature.ts";
import {
  verifyTrail,
  type CommittedHead,
  type VerifiedTrail,
} from "../../../src/core/audit/verify-trail.ts";
import { concat, hex } from "../../../src/base/bytes.ts";
import { nodeId } from "../../../src/base/ids.ts";
import { later } from "../../../src/base/clock.ts";
import { AuditSigner, isSignedBy } from "../../../src/core/crypto/curve-keys.ts";
import { SecretKey } from "../../../src/core/crypto/secret-key.ts";
import { SetClock } from "../../support/set-clock.ts";
import {
  TrailRetention,
  type TrailRetentionDeps,
} from "../../../src/core/audit/trail-retention.ts";

export const home = {
  nodeId: nodeId("n1"),
  region: "us-east-1",
  account: "000000000000",
  clock: new SetClock(),
  uuid: () => "00000000-0000-4000-8000-000000000001",
};

export function anEvent(word: string): AuditEvent {
  return serviceEvent(home, "UnsealNode", { word });
}

/** Keeps files in memory, and counts what was asked of the disk. */
export class MemoryFolder implements TrailFolder {
  readonly files = new Map<string, Uint8Array>();
  syncs = 0;
  /** Runs before each write; what it throws, the disk does. Some bytes are written all the same. */
  beforeAppend: () => Promise<void> | void = () => undefined;

  names(): Promise<readonly string[]> {
    return Promise.resolve([...this.files.keys()]);
  }

  async sizeOf(name: string): Promise<number> {
    return (await this.read(name)).length;
  }

  read(name: string): Promise<Uint8Array> {
    return Promise.resolve(this.files.get(name) ?? new Uint8Array());
  }

  readFirstLine(name: string): Promise<Uint8Array> {
    return this.read(name);
  }

  async open(name: string, bytes: number): ReturnType<TrailFolder["open"]> {
    this.files.set(name, (await this.read(name)).slice(0, bytes));
    return {
      append: async (added) => {
        const before = await this.read(name);
        this.files.set(name, concat([before, added.subarray(0, added.length / 2)]));
        await this.beforeAppend();
        this.syncs += 1;
        this.files.set(name, concat([before, added]));
      },
      close: () => Promise.resolve(),
    };
  }

  remove(name: string): Promise<void> {
    this.files.delete(name);
    return Promise.resolve();
  }
}

const auditSigner = new AuditSigner(SecretKey.take(new Uint8Array(32).fill(5)));

/** A region's, with the public half that tells its signatures. */
export const signer = {
  publicKey: hex(auditSigner.publicKey),
  sign: (message: Uint8Array): Uint8Array => auditSigner.sign(message),
  isSigned: (message: Uint8Array, signature: Uint8Array): boolean =>
    isSignedBy(auditSigner.publicKey, message, signature),
};

/** Of all files there are, in the order of their names. */
export function verify(
  { files }: Pick<MemoryFolder, "files">,
  heads: readonly CommittedHead[] = [],
  isSigned?: IsSigned,
): Promise<VerifiedTrail> {
  const texts = [...files]
    .sort(([one], [other]) => (one < other ? -1 : 1))
    .map(([name, bytes]) => ({ name, read: () => Promise.resolve(bytes) }));
  return verifyTrail({ files: texts, extent: "whole", heads, isSigned });
}

export function openTrail(
  folder: TrailFolder,
  choices: Partial<AuditTrailDeps> = {},
): Promise<AuditTrail> {
  return AuditTrail.open({
    ...home,
    folder,
    fileBytes: 1_000_000,
    sinks: [],
    later,
    onDisk: () => undefined,
    ...choices,
  });
}

export function retentionOf(folder: TrailFolder, choices: Partial<TrailRetentionDeps> = {}) {
  return new TrailRetention({
    folder,
    nodeId: home.nodeId,
    limits: { fileBytes: 1_000, keptBytes: 4_000 },
    measureDisk: async () => ({ freeBytes: 1e12, lowBytes: 0 }),
    onRemoved: () => undefined,
    ...choices,
  });
}
