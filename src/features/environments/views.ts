// Builds the response of GetEnvironment from a snapshot. Each view is one public method of `Views`.
// For a secret `shop/prod/URL` with the value `https://{{holdfast:./HOST}}`, the views return:
//
// - `values`: the variable URL with its resolved value.
// - `names`: the variable URL and its origin, without a value.
// - `secrets`: the secret's metadata, without a value.
// - `sources`: the stored values of URL and HOST, which the client resolves itself.
//
// No view silently drops a variable because the caller may not see its secret. The view either
// fails, or marks the secret's folder as partial.
import { epochMs } from "../../base/ids.ts";
import { overrideVariable } from "./shared/binding.ts";
import type { RequestOf, ResponseOf } from "../../contract/operations.ts";
import { isNamedByValue, formatOrigin, type Variable } from "./shared/variables.ts";
import { encodeResponse } from "../../contract/codec.ts";
import { mayRefer, ResolveError } from "../../contract/references.ts";
import { expiryTag, markIn } from "../../contract/sensitive.ts";
import { newestEntry } from "../../core/machine/history-records.ts";
import { hasStoredValue } from "../../core/secrets/owning-service.ts";
import { primaryRegionOf } from "../../core/secrets/placement.ts";
import { currentLabel, type SecretRecord } from "../../core/secrets/secret.ts";
import {
  isLimited,
  listableBy,
  ownPrefixes,
  partialNotice,
} from "../../core/services/listing/visible-secrets.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { enforce, listing } from "../../core/services/requirements.ts";
import { requestableFolder } from "../../core/services/authorization/grant-holders.ts";
import { authorOf } from "../../core/services/secrets/author.ts";
import {
  describeReviewEnd,
  findDefinition,
  maySeeDefinition,
  toReadEnvironment,
} from "./definitions.ts";
import { requireFolders, Resolution, resolveAll } from "./resolution.ts";
import {
  givesVariables,
  hasDefinition,
  ownFolder,
  type Snapshot,
  type StoredFolder,
} from "./snapshot.ts";
import { ReadLimitError } from "./shared/delivery.ts";
import { isDescribable, type Sources } from "./sources.ts";
import { deriveVersion } from "./version.ts";

type Request = RequestOf<"GetEnvironment">;
type Response = ResponseOf<"GetEnvironment">;
type FolderView = NonNullable<Response["folders"]>[number];
type SecretView = NonNullable<Response["used"]>[number];
type VariableView = NonNullable<Response["variables"]>[number];

export class Views {
  readonly #call: OperationCall;
  readonly #snapshot: Snapshot;
  readonly #isDefined: boolean;
  /** A secret is visible if ListSecrets or DescribeSecret would show it to the caller. */
  readonly #isVisible: (secret: SecretRecord) => boolean;

  constructor(call: OperationCall, snapshot: Snapshot) {
    this.#call = call;
    this.#snapshot = snapshot;
    this.#isDefined = hasDefinition(snapshot);
    const isListed = isLimited(call) ? () => false : listableBy(call);
    const decided = new Map<SecretRecord, boolean>();
    this.#isVisible = (secret) => {
      const isVisible = decided.get(secret) ?? (isListed(secret) || isDescribable(call, secret));
      decided.set(secret, isVisible);
      return isVisible;
    };
  }

  async values(): Promise<Response> {
    this.#requireListingIfPartial();
    const version = this.#isDefined ? await deriveVersion(this.#call, this.#snapshot) : undefined;
    const values = await resolveAll(this.#call, this.#snapshot);
    const variables = Array.from(values, ([each, value]) => this.#describeVariable(each, value));
    return this.#buildResponse({ variables, versionId: version?.versionId });
  }

  async names(): Promise<Response> {
    this.#requireListingIfPartial();
    requireFolders(this.#snapshot);
    const rules = { unreadable: "skip", outside: "skip" } as const;
    const resolution = new Resolution(this.#call, this.#snapshot, rules);
    const { sources } = resolution;
    const variables = [...(await resolution.variables()).values()];
    const origins = new Set(variables.map(({ secret }) => secret.name));
    const unread: string[] = [];
    for (const { prefix, members } of this.#snapshot.folders) {
      for (const each of members.filter(givesVariables)) {
        const isUnread = isNamedByValue(prefix, each) && sources.current(each) === undefined;
        if (isUnread) unread.push(each.name);
        const isInResponse = isUnread || origins.has(each.name);
        // The response may name an invisible secret only if the caller may read that secret.
        if (isInResponse && !this.#isVisible(each)) sources.requireReadable(each, {}, prefix);
      }
    }
    sources.recordReads();
    return this.#buildResponse({
      variables: variables.map((each) => this.#describeVariable(each)),
      unread,
    });
  }

  async secrets({ withDetails = false }: Request): Promise<Response> {
    const { deps, caller } = this.#call;
    const describeVisible = (secrets: readonly SecretRecord[]): SecretView[] =>
      secrets.filter(this.#isVisible).map((each) => ({
        ...this.#describeSecret(each),
        details: withDetails ? this.#describeDetails(each) : undefined,
      }));
    const used = [...this.#snapshot.used.values()].filter((each) => each !== undefined);
    return this.#buildResponse(
      { used: withDetails && this.#isDefined ? describeVisible(used) : [] },
      (folder) => {
        const view = { ...this.#markIfPartial(folder), secrets: describeVisible(folder.members) };
        if (!withDetails || view.isPartial === true) return view;
        const wanted = { name: folder.prefix, level: "read" };
        const { records } = deps.access.known;
        return { ...view, requestablePrefix: requestableFolder(records, caller.principal, wanted) };
      },
    );
  }

  /**
   * The caller gets the author only if it may describe the secret, because ListSecrets does not
   * show authors. ListSecrets does show the other details.
   */
  #describeDetails(secret: SecretRecord): SecretView["details"] {
    const expiry = secret.tags?.find(({ key }) => key === expiryTag)?.value;
    // Setting the variable again restores its secret, and must then end this date.
    if (secret.deletion) return expiry === undefined ? undefined : { expiry };
    const { view } = this.#call.deps.group;
    // The history comes from the present state, so use the present record, not the snapshot's.
    const present = view.secret(secret.name);
    const entry =
      present && isDescribable(this.#call, present) ? newestEntry(view, present) : undefined;
    return {
      description: secret.description?.slice(0, 300).toWellFormed(),
      expiry,
      lastChangedDate: epochMs(entry?.at ?? secret.changedAt),
      // The history writes an unknown author as the empty string.
      ...authorOf(this.#call, entry?.by ?? ""),
    };
  }

  /**
   * With a definition, the call is denied if the caller may not read a secret that a wanted
   * variable needs. A plain list of folders leaves out the values of such secrets instead, unless
   * a whole folder is hidden.
   */
  async sources({ only, overridden = [] }: Request): Promise<Response> {
    const isOneWanted = only !== undefined && !overridden.includes(only);
    if (this.#isDefined) requireFolders(this.#snapshot);
    else if (only === undefined) await this.#denyIfHidden(this.#snapshot.folders);
    // One variable of the last folder needs none of the earlier folders.
    else if (isOneWanted) await this.#denyIfHidden([ownFolder(this.#snapshot)]);
    const resolution = this.#isDefined
      ? new Resolution(this.#call, this.#snapshot, { unreadable: "deny", outside: "skip" })
      : new Resolution(this.#call, this.#withoutHiddenSecrets(), {
          unreadable: "skip",
          outside: "skip",
        });
    const { sources, evaluator } = resolution;
    const isComplete = isOneWanted && this.#tryReadAlone(sources, only);
    const wanted = new Map(isComplete ? [] : await resolution.variables());
    // The client has its own values for the overridden variables, so those are not evaluated.
    for (const name of overridden) {
      const variable = wanted.get(name);
      if (variable !== undefined) overrideVariable(variable, [], evaluator);
      wanted.delete(name);
    }
    for (const variable of wanted.values()) {
      if (only !== undefined && variable.name !== only) continue;
      // Tracing decrypts the secrets that the variable needs. A broken variable is no error here,
      // because the client evaluates it again and reports the problem.
      await resolution.trace(variable).catch((error: unknown) => {
        if (!(error instanceof ResolveError) || error instanceof ReadLimitError) throw error;
      });
    }
    const lastChange = await this.#describeLastChange();
    sources.recordReads();
    const used = [...this.#snapshot.used.values()].flatMap((each) =>
      each && sources.current(each) ? this.#describeSecret(each, sources) : [],
    );
    // The client reads a leased secret itself, and must know of it to follow a relative reference.
    const isNamed = (secret: SecretRecord): boolean =>
      this.#isVisible(secret) ||
      (this.#isDefined && !hasStoredValue(secret) && sources.mayRead(secret));
    return this.#buildResponse({ used, ...lastChange }, (folder) => ({
      ...(!this.#isDefined && this.#markIfPartial(folder)),
      secrets: folder.members
        .filter((each) => !each.deletion && (sources.current(each) ?? isNamed(each)))
        .map((each) => this.#describeSecret(each, sources)),
    }));
  }

  /**
   * Denies the read if the caller's policies hide all of one folder of a plain list. An empty
   * response would leave the refusal to the client, and the audit log would record a success. The
   * denial is that of an environment, so it reveals neither a definition nor a secret.
   */
  async #denyIfHidden(folders: readonly StoredFolder[]): Promise<void> {
    for (const { prefix, members } of folders) {
      const seesAny = members.some((each) => !each.deletion && this.#isVisible(each));
      if (seesAny || partialNotice(this.#call, prefix).isPartial !== true) continue;
      // A grant on a subfolder shows a part of the folder, even while that part is empty.
      const allowed = await ownPrefixes(this.#call);
      if (allowed.some((each) => each !== prefix && each.startsWith(prefix))) continue;
      enforce(this.#call, toReadEnvironment(this.#call, prefix));
    }
  }

  /** Returns no date if a folder is partial, because it would reveal when hidden secrets change. */
  async #describeLastChange(): Promise<Response> {
    if (this.#isPartial()) return {};
    const { changedAt } = await deriveVersion(this.#call, this.#snapshot);
    return { changedDate: changedAt, clusterId: this.#call.deps.membership.members().clusterId };
  }

  /**
   * Tries a shortcut for a request that wants one variable. The secret `shop/prod/PORT` wins over
   * every other source of PORT in `shop/prod/`, so this method decrypts just that secret. Returns
   * true if the response needs no other value.
   */
  #tryReadAlone(sources: Sources, variableName: string): boolean {
    const { prefix, members } = ownFolder(this.#snapshot);
    const own = members.find(({ name }) => name === prefix + variableName);
    const versionId = own?.labels.get(currentLabel);
    if (own === undefined || versionId === undefined) return false;
    if (!givesVariables(own) || isNamedByValue(prefix, own)) return false;
    if (!this.#isVisible(own) || !sources.mayRead(own)) return false;
    const { value } = sources.open(own, versionId);
    // With a definition, the meaning of `./HOST` in a value depends on the other variables.
    const needsOthers = this.#isDefined && typeof value === "string" && mayRefer(value);
    return !needsOthers;
  }

  #withoutHiddenSecrets(): Snapshot {
    const folders = this.#snapshot.folders.map((folder) => ({
      ...folder,
      members: folder.members.filter(this.#isVisible),
    }));
    return { ...this.#snapshot, folders };
  }

  /**
   * Requires the permission to list all secrets if a folder of a plain list is partial. Without
   * this check, a caller could probe a hidden folder: an empty one would give an empty result, and
   * any other a denial.
   */
  #requireListingIfPartial(): void {
    if (this.#isPartial()) enforce(this.#call, [listing]);
  }

  #isPartial(): boolean {
    return (
      !this.#isDefined && this.#snapshot.folders.some((each) => this.#markIfPartial(each).isPartial)
    );
  }

  /**
   * Returns the fields that mark a folder as partial, or no fields. A folder is partial if it has a
   * secret that the caller cannot see. In a plain list, it is also partial if the caller's policies
   * could hide a secret there, whether or not one exists.
   */
  #markIfPartial({ prefix, members }: StoredFolder): FolderView {
    const notice = partialNotice(this.#call, prefix);
    const isHiding = members.some((each) => !each.deletion && !this.#isVisible(each));
    if (isHiding) return { ...notice, isPartial: true };
    return this.#isDefined ? {} : notice;
  }

  /** Adds the fields that all views have. `folderFields` supplies a view's fields for a folder. */
  #buildResponse(fields: Response, folderFields?: (folder: StoredFolder) => FolderView): Response {
    const watched = new Set<string>();
    const folders = this.#snapshot.folders.map((folder) => {
      const { prefix, definition, definedBy } = folder;
      watched.add(prefix);
      if (definition === undefined || !maySeeDefinition(this.#call, prefix)) {
        const unseen = this.#describeUnseen(folder, fields);
        for (const name of unseen.uses ?? []) watched.add(name);
        return { prefix, ...unseen, ...folderFields?.(folder) };
      }
      for (const name of definition.uses) watched.add(name);
      const definitionVersionId = definedBy?.definition?.versionId;
      const isProtected = definedBy?.definition?.isProtected;
      const safeguards = { isProtected, ...describeReviewEnd(definedBy) };
      return { prefix, definition, definitionVersionId, ...safeguards, ...folderFields?.(folder) };
    });
    const response = { ...fields, folders, watchPrefixes: [...watched] };
    requireFitting(response);
    return response;
  }

  /**
   * Returns what a client must know of a definition that it does not get. Protection keeps personal
   * overrides out of a plain list, and `uses` makes the client follow the same references. A hidden
   * definition gives only those of its `uses` that are in the response.
   */
  #describeUnseen({ prefix, uses }: StoredFolder, { used = [] }: Response): FolderView {
    const stored = findDefinition(this.#call, prefix);
    if (stored !== undefined && maySeeDefinition(this.#call, prefix)) {
      return { uses, isProtected: stored.definition?.isProtected };
    }
    return { uses: uses.filter((name) => used.some((each) => each.name === name)) };
  }

  #describeVariable(variable: Variable, value?: string): VariableView {
    const overridden = variable.covered.filter(({ secret: { name } }) => {
      const secret = this.#call.deps.group.view.secret(name);
      return secret !== undefined && this.#isVisible(secret);
    });
    return {
      name: variable.name,
      value,
      origin: formatOrigin(variable),
      hides: overridden.map(formatOrigin),
    };
  }

  #describeSecret(secret: SecretRecord, sources?: Sources): SecretView {
    const { name, arn, labels, versions, tags, deletion } = secret;
    const versionId = labels.get(currentLabel);
    const opened = sources?.current(secret);
    const value = opened?.value;
    const described = this.#isVisible(secret) ? secret : undefined;
    return {
      name,
      versionId,
      mark: markIn(tags),
      kmsKeyId: described?.kmsKeyId,
      primaryRegion: described && primaryRegionOf(described),
      isDeleted: deletion && true,
      isRotated: described?.rotation?.isEnabled,
      isLeased: !hasStoredValue(secret) || undefined,
      secretString: typeof value === "string" ? value : undefined,
      secretBinary: typeof value === "string" ? undefined : value,
      arn: opened && arn,
      createdDate: opened && versions.get(opened.versionId)?.createdAt,
    };
  }
}

/**
 * gRPC clients accept responses of up to 4 MiB by default. The server measures a response as JSON,
 * which is longer than the same message in protobuf.
 */
const maxResponseBytes = 4_000_000;

function requireFitting(response: Response): void {
  // Encoding is slow, so try an upper bound first. Each character takes at most three bytes.
  if (3 * JSON.stringify(response).length <= maxResponseBytes) return;
  if (encodeResponse("GetEnvironment", response).length <= maxResponseBytes) return;
  throw new ReadLimitError(`Its names and values exceed ${maxResponseBytes} bytes`);
}
