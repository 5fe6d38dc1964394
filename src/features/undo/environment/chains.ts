// The versions from which a secret's value was built at a given time, in the secret's own
// environment. The server decrypts whatever it needs for this, so a caller must not get the result.
import { hash } from "node:crypto";
import { folderOf } from "../../../contract/references.ts";
import type { OperationCall } from "../../../core/services/operation-call.ts";
import {
  enclosingFolders,
  findDefinition,
  isProblem,
  Resolution,
  type Link,
  type Snapshot,
} from "../../environments/api.ts";
import { Timeline, type PastState } from "./timeline.ts";

export interface Chain {
  /** Holds the links to which the value refers, by their IDs. */
  readonly links: ReadonlyMap<string, Pick<Link, "name" | "versionId">>;
  /** This is a digest of the resolved value, or undefined if that did not resolve. */
  readonly digest: string | undefined;
}

export class Chains {
  readonly #timeline: Timeline;
  readonly #secret: string;
  #last: { readonly chain: Chain; readonly from: number; readonly until: number } | undefined;

  constructor(call: OperationCall, secret: string) {
    this.#timeline = new Timeline(call, "everything");
    this.#secret = secret;
  }

  /** It is cheapest to ask for the later times first. Throws `ResolveError` at a limit. */
  async at(time: number): Promise<Chain> {
    if (this.#last && this.#last.from <= time && time <= this.#last.until) return this.#last.chain;
    const timeline = this.#timeline;
    const { result, state } = await timeline.observe(
      () => time,
      (past) => this.#trace(past),
    );
    const from = timeline.findLastChange(state, time) ?? 0;
    this.#last = { chain: result.chain, from, until: time };
    return result.chain;
  }

  async #trace(state: PastState): Promise<{ readonly snapshot: Snapshot; readonly chain: Chain }> {
    const name = this.#secret;
    const home = enclosingFolders(name)
      .toSorted((one, other) => other.length - one.length)
      .find((folder) => {
        state.dropLostDefinitions(folder);
        return findDefinition(state.call, folder) !== undefined;
      });
    const snapshot = home === undefined ? unlisted(folderOf(name)) : await state.snapshot(home);
    const links = new Map<string, Link>();
    const rules = { unreadable: "skip", outside: "follow", leased: "skip" } as const;
    const resolution = new Resolution(state.call, snapshot, {
      ...rules,
      cache: state.cache,
      links,
    });
    await resolution.variables();
    links.clear();
    // A reference that fails has a link without a version, which no reader has fetched.
    const digest = await resolution.render({ secret: { name } }).then(
      (value) => hash("sha256", value),
      (error: unknown) => {
        if (!isProblem(error)) throw error;
        return undefined;
      },
    );
    const referred = new Map([...links].filter(([, link]) => link.name !== name));
    return { snapshot, chain: { links: referred, digest } };
  }
}

/** Without a definition, a reference means the same whatever else the folder holds. */
function unlisted(prefix: string): Snapshot {
  const folder = { prefix, definition: undefined, uses: [], definedBy: undefined, members: [] };
  return { folders: [folder], used: new Map(), nestedDefinitions: [], contains: () => false };
}
