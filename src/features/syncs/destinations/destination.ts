// What a kind of destination supplies. To add one, write a file like github.ts, and list it in
// table.ts.
import type { Connection, ErrorTable } from "../requests/connection.ts";
import type { Ledger, Writer } from "./ledger.ts";
import type { RateLimit } from "../requests/pacer.ts";

/** A variable, as the destination should have it. */
export interface Copy {
  readonly name: string;
  readonly value: string;
  /** Changes with each version in the variable's chain. */
  readonly digest: string;
  /** When the newest of those versions was created. */
  readonly date: number;
  /** When the variable's own secret was created. */
  readonly createdAt: number;
  readonly isSetting: boolean;
}

export interface Entry {
  readonly stamp: string;
  /** The rest of a sentence that says why no sync may change it. */
  readonly obstacle?: string | undefined;
  /** Whether it must be written although it has the copy's value, such as to change its type. */
  readonly isOutdated?: (copy: Copy) => boolean;
  /** Whether the former writer may have created it, under a claim that a takeover has replaced. */
  readonly isInDoubt?: boolean;
}

export interface Observation {
  /** This is undefined only if the destination has no ledger. */
  readonly text: string | undefined;
  readonly ledger: Ledger | undefined;
  readonly entries: ReadonlyMap<string, Entry>;
}

/** The parts of `--to` after the kind. They have passed the kind's `pattern`. */
export type Parts = readonly (string | undefined)[];

export interface Target {
  readonly parts: Parts;
  readonly url: string | undefined;
  /** The result of `identify` when the sync was created. */
  readonly ids: readonly string[];
  /** The result of `parseCredential`. */
  readonly credential: string;
  readonly writer: Writer;
  /** The sync's name, for people who see a copy. */
  readonly title: string;
  /** By name: the stamp that it had in the plan which an owner has accepted. */
  readonly adopted: ReadonlyMap<string, string>;
  /** A node or a region below feature level 20 may take the sync over. */
  readonly keepsLedgerVariable: boolean;
  readonly connection: Connection;
  readonly uuid: () => string;
}

export interface Identity {
  /** The owner, team or account, as an allowed destination names it. */
  readonly account: string;
  /** These outlast a rename, and no other destination ever gets them. */
  readonly ids: readonly string[];
}

interface Observable {
  identify(): Promise<Identity>;
  /** Its last request must read the ledger. The other methods rely on the last observation. */
  observe(remembered: Ledger | undefined): Promise<Observation>;
  saveLedger(ledger: Ledger): Promise<void>;
  /** Changes nothing, and throws if the credential lacks a permission for a later change. */
  tryPermissions?(): Promise<void>;
  /** Returns a sentence for each way in which a program there may not get just these copies. */
  listOverrides?(copies: readonly Copy[]): readonly string[];
  /** Returns the names that should be readable there, and must be created again for that. */
  listUnreadable?(copies: readonly Copy[]): readonly string[];
}

export interface OfVariables extends Observable {
  /** Returns the new stamp, if the destination reports that. */
  put(copy: Copy, ledger: Ledger): Promise<string | undefined>;
  remove(name: string): Promise<void>;
}

interface OfOneValue extends Observable {
  replace(copies: readonly Copy[], date: number): Promise<void>;
}

export type Store = OfVariables | OfOneValue;

export interface DestinationKind extends ErrorTable {
  /** The forms of `--to`, for an error. */
  readonly forms: string;
  /** Matches all after the kind's colon. Each captured part must be safe in a URL's path. */
  readonly pattern: RegExp;
  /** Matches an account in an allowed destination. */
  readonly accountPattern: RegExp;
  /** Returns undefined if only the credential tells the account. */
  readonly findAccount: (parts: Parts) => string | undefined;
  readonly findUsualUrl: (parts: Parts) => string;
  /** Tells apart the destinations that have the same IDs. */
  readonly findPlace: (parts: Parts) => string;
  readonly ledgerPlace: string;
  /** Each copy carries a part of the ledger, and the region must remember the stamps. */
  readonly isLedgerInCopies?: true;
  readonly rateLimits: readonly RateLimit[];
  /** What a credential looks like, for an error. */
  readonly credentialForm: string;
  readonly parseCredential: (text: string) => string | undefined;
  readonly toStoredName: (name: string) => string;
  /** Whether the destination hands a variable of this name to everyone. */
  readonly isPublic?: (name: string) => boolean;
  /** Returns a sentence if the destination cannot hold the copies beside what it has. */
  readonly findProblem: (
    copies: readonly Copy[],
    entries: Observation["entries"],
  ) => string | undefined;
  readonly warn: (copies: readonly Copy[], parts: Parts) => readonly string[];
  readonly open: (target: Target) => Store;
}

export const ledgerName = "HOLDFAST_SYNC";

/** Accepts a token alone, or a line that assigns one to a variable. */
export function parseToken(text: string): string | undefined {
  return /^(?:(?:export )?[A-Z_]+=)?(["']?)([\w.~+/-]{8,512})\1$/.exec(text.trim())?.[2];
}

export function countNames(copies: readonly Copy[], entries: Observation["entries"]): number {
  return new Set([...entries.keys(), ...copies.map(({ name }) => name)]).size;
}
