// GetEnvironment: an environment's variables, or the secrets from which a client derives them.
import { epochMs } from "../../base/ids.ts";
import { overrideSources } from "./shared/binding.ts";
import { returnsValues, type RequestOf, type ResponseOf } from "../../contract/operations.ts";
import { isNamedByValue, originOf, type Variable } from "./shared/variables.ts";
import { encodeResponse } from "../../contract/codec.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import { mayRefer, ResolveError } from "../../contract/references.ts";
import { expiryTag, markIn } from "../../contract/sensitive.ts";
import { supports } from "../../core/machine/feature-level.ts";
import { newestEntry } from "../../core/machine/history-records.ts";
import { hasStoredValue } from "../../core/secrets/owning-service.ts";
import { primaryRegionOf } from "../../core/secrets/placement.ts";
import { currentLabel, type SecretRecord } from "../../core/secrets/secret.ts";
import {
  isLimited,
  listableBy,
  partialNotice,
} from "../../core/services/listing/visible-secrets.ts";
import type { Handler, OperationCall } from "../../core/services/operation-call.ts";
import {
  enforce,
  isMet,
  listing,
  toList,
  type CallerInState,
  type PartialRequest,
  type Requirements,
} from "../../core/services/requirements.ts";
import { requestableFolder } from "../../core/services/authorization/grant-holders.ts";
import { authorOf } from "../../core/services/secrets/author.ts";
import { versionOf } from "./as-secret.ts";
import {
  findDefinition,
  maySeeDefinition,
  toReadEnvironment,
  toSeeDefinition,
} from "./definitions.ts";
import { requireFolders, Resolution, resolveAll } from "./resolution.ts";
import { givesVariables, type Snapshot, type StoredFolder, type Target } from "./snapshot.ts";
import { isDescribable, ReadLimitError, type Sources } from "./sources.ts";
import { cachedRead } from "./cached-reads.ts";

type Request = RequestOf<"GetEnvironment">;
type Response = ResponseOf<"GetEnvironment">;
type FolderView = NonNullable<Response["folders"]>[number];
type SecretView = NonNullable<Response["used"]>[number];

/** Where the request has a choice, a definition that the caller cannot know of does not exist. */
function targetOf(
  call: CallerInState,
  { name, folders = [], view }: PartialRequest<"GetEnvironment">,
): Target {
  if (name === undefined || folders.length === 0) return name ?? folders;
  const { sources } = findDefinition(call, name)?.definition ?? {};
  if (sources === undefined) return folders;
  if (maySeeDefinition(call, name)) return name;
  // Without sources the folder gives the same variables, so its earlier readers need no new right.
  const [, ...toRead] = toReadEnvironment(call, name);
  const isOptional = sources.length === 0 && view === "sources" && isMet(call, toRead);
  return !isOptional && isMet(call, [listing]) ? name : folders;
}

export const toGetEnvironment: Requirements<"GetEnvironment"> = (scope, request) => {
  const target = targetOf(scope, request);
  if (typeof target !== "string") {
    const [toListAny, { name, view }] = [toList(scope), request];
    if (name === undefined || !returnsValues(view) || isMet(scope, [toListAny])) return [toListAny];
    // The call is denied in any case, and this denial names the grant that the caller lacks.
    return [...toReadEnvironment(scope, name), toListAny];
  }
  return returnsValues(request.view)
    ? toReadEnvironment(scope, target)
    : [toSeeDefinition(scope, target)];
};

export const getEnvironment: Handler<"GetEnvironment"> = async (call, request) => {
  const target = targetOf(call, request);
  if (target.length === 0) throw refuseCall("invalid_name", {});
  const { view = "values", only, overridden } = request;
  return cachedRead(call, {
    target,
    variant: JSON.stringify([view, only, overridden]),
    run: async (reader, snapshot) => ({
      ...(await new Views(reader, snapshot)[view](request)),
      isUpgraded: supports(call.deps.group.view, "environments"),
    }),
    // Authors, and the access that a person may request, are not decided by policies.
    isReusable: ({ folders = [] }) =>
      returnsValues(view) && !folders.some((each) => each.isPartial),
  });
};

class Views {
  readonly #call: OperationCall;
  readonly #snapshot: Snapshot;
  readonly #isDefined: boolean;
  /** Without a definition, a caller sees the secrets that ListSecrets would show. */
  readonly #isShown: (secret: SecretRecord) => boolean;

  constructor(call: OperationCall, snapshot: Snapshot) {
    this.#call = call;
    this.#snapshot = snapshot;
    this.#isDefined = snapshot.folders.at(-1)?.definition !== undefined;
    const isListed = isLimited(call) ? () => false : listableBy(call);
    const decided = new Map<SecretRecord, boolean>();
    this.#isShown = (secret) => {
      const isShown = decided.get(secret) ?? (isListed(secret) || isDescribable(call, secret));
      decided.set(secret, isShown);
      return isShown;
    };
  }

  async values(): Promise<Response> {
    this.#requireWhole();
    const version = this.#isDefined ? await versionOf(this.#call, this.#snapshot) : undefined;
    const values = await resolveAll(this.#call, this.#snapshot);
    const variables = Array.from(values, ([each, value]) => this.#variable(each, value));
    return this.#response({ variables, versionId: version?.versionId });
  }

  async names(): Promise<Response> {
    this.#requireWhole();
    requireFolders(this.#snapshot);
    const rules = { unreadable: "skip", outside: "skip" } as const;
    const resolution = new Resolution(this.#call, this.#snapshot, rules);
    const { sources } = resolution;
    const variables = [...(await resolution.variables()).values()];
    const winners = new Set(variables.map(({ secret }) => secret.name));
    const unread: string[] = [];
    for (const { prefix, members } of this.#snapshot.folders) {
      for (const each of members.filter(givesVariables)) {
        const isUnread = isNamedByValue(prefix, each) && sources.current(each) === undefined;
        if (isUnread) unread.push(each.name);
        const isHidden = (isUnread || winners.has(each.name)) && !this.#isShown(each);
        if (isHidden) sources.requireReadable(each, {}, prefix);
      }
    }
    sources.record();
    return this.#response({ variables: variables.map((each) => this.#variable(each)), unread });
  }

  async secrets({ withDetails = false }: Request): Promise<Response> {
    const { deps, caller } = this.#call;
    const viewsOf = (secrets: readonly SecretRecord[]): SecretView[] =>
      secrets.filter(this.#isShown).map((each) => ({
        ...this.#secret(each),
        details: withDetails && !each.deletion ? this.#details(each) : undefined,
      }));
    const used = [...this.#snapshot.used.values()].filter((each) => each !== undefined);
    return this.#response({ used: withDetails ? viewsOf(used) : [] }, (folder) => {
      const view = { ...this.#partial(folder), secrets: viewsOf(folder.members) };
      if (!withDetails || view.isPartial === true) return view;
      const wanted = { name: folder.prefix, level: "read" };
      const { records } = deps.access.known;
      return { ...view, requestablePrefix: requestableFolder(records, caller.principal, wanted) };
    });
  }

  /** A listing shows all of this but the author. */
  #details(secret: SecretRecord): SecretView["details"] {
    const { view } = this.#call.deps.group;
    // The history is read from the present state, so the record must be of that state too.
    const present = view.secret(secret.name);
    const entry =
      present && isDescribable(this.#call, present) ? newestEntry(view, present) : undefined;
    return {
      description: secret.description?.slice(0, 300).toWellFormed(),
      expiry: secret.tags?.find(({ key }) => key === expiryTag)?.value,
      lastChangedDate: epochMs(entry?.at ?? secret.changedAt),
      ...authorOf(this.#call, entry?.by ?? ""),
    };
  }

  /** With a definition, nothing that the variables need is left out for lack of a right. */
  async sources({ only, overridden = [] }: Request): Promise<Response> {
    if (this.#isDefined) requireFolders(this.#snapshot);
    const resolution = this.#isDefined
      ? new Resolution(this.#call, this.#snapshot, { unreadable: "deny", outside: "skip" })
      : new Resolution(this.#call, this.#listed(), { unreadable: "skip", outside: "skip" });
    const { sources, evaluator } = resolution;
    const wanted = new Map(
      !overridden.includes(only ?? "") && this.#isSettled(resolution, only)
        ? []
        : await resolution.variables(),
    );
    for (const name of overridden) {
      const variable = wanted.get(name);
      if (variable !== undefined) overrideSources(variable, [], evaluator);
      wanted.delete(name);
    }
    for (const variable of wanted.values()) {
      if (variable.name !== (only ?? variable.name)) continue;
      // The client evaluates the variable too, and reports what is wrong with it.
      await resolution.trace(variable).catch((error: unknown) => {
        if (!(error instanceof ResolveError) || error instanceof ReadLimitError) throw error;
      });
    }
    const stamp = await this.#stamp();
    sources.record();
    const used = [...this.#snapshot.used.values()].flatMap((each) =>
      each && sources.current(each) ? this.#secret(each, sources) : [],
    );
    return this.#response({ used, ...stamp }, (folder) => ({
      ...(!this.#isDefined && this.#partial(folder)),
      secrets: folder.members
        .filter((each) => !each.deletion && (sources.current(each) ?? this.#isShown(each)))
        .map((each) => this.#secret(each, sources)),
    }));
  }

  /** A partial folder has no stamp, which would reveal when its hidden secrets change. */
  async #stamp(): Promise<Response> {
    if (this.#isPartial()) return {};
    const { changedAt } = await versionOf(this.#call, this.#snapshot);
    return { changedDate: changedAt, clusterId: this.#call.deps.membership.members().clusterId };
  }

  /** Reads a variable's own secret in the last folder. True if no other secret can matter then. */
  #isSettled({ sources }: Resolution, only: string | undefined): boolean {
    const { prefix = "", members = [] } = this.#snapshot.folders.at(-1) ?? {};
    const own = only === undefined ? undefined : members.find(({ name }) => name === prefix + only);
    if (!own || !givesVariables(own) || isNamedByValue(prefix, own)) return false;
    if (!this.#isShown(own) || !sources.mayRead(own)) return false;
    const { value } = sources.open(own, own.labels.get(currentLabel) ?? "");
    return !this.#isDefined || typeof value !== "string" || !mayRefer(value);
  }

  #listed(): Snapshot {
    const folders = this.#snapshot.folders.map((folder) => ({
      ...folder,
      members: folder.members.filter(this.#isShown),
    }));
    return { ...this.#snapshot, folders };
  }

  /** Otherwise the choice between a denial and an empty result would reveal a folder's secrets. */
  #requireWhole(): void {
    if (this.#isPartial()) enforce(this.#call, [listing]);
  }

  #isPartial(): boolean {
    return !this.#isDefined && this.#snapshot.folders.some((each) => this.#partial(each).isPartial);
  }

  #partial({ prefix, members }: StoredFolder): FolderView {
    const notice = partialNotice(this.#call, prefix);
    const isHiding = members.some((each) => !each.deletion && !this.#isShown(each));
    if (isHiding) return { ...notice, isPartial: true };
    return this.#isDefined ? {} : notice;
  }

  #response(fields: Response, more?: (folder: StoredFolder) => FolderView): Response {
    const folders = this.#snapshot.folders.map((folder) => {
      const { prefix, definition, definedBy } = folder;
      const definitionVersionId = definedBy?.definition?.versionId;
      const isShown = definition !== undefined && maySeeDefinition(this.#call, prefix);
      return { prefix, ...(isShown && { definition, definitionVersionId }), ...more?.(folder) };
    });
    const watched = folders.flatMap(({ prefix = "", definition }) => [
      prefix,
      ...(definition?.uses ?? []),
    ]);
    const response = { ...fields, folders, watchPrefixes: [...new Set(watched)] };
    requireFitting(response);
    return response;
  }

  #variable(variable: Variable, value?: string): NonNullable<Response["variables"]>[number] {
    const hidden = variable.covered.filter(({ secret: { name } }) => {
      const secret = this.#call.deps.group.view.secret(name);
      return secret !== undefined && this.#isShown(secret);
    });
    return { name: variable.name, value, origin: originOf(variable), hides: hidden.map(originOf) };
  }

  #secret(secret: SecretRecord, sources?: Sources): SecretView {
    const { name, arn, labels, versions, tags, deletion } = secret;
    const versionId = labels.get(currentLabel);
    const value = sources?.current(secret)?.value;
    const described = this.#isShown(secret) ? secret : undefined;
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
      arn: value === undefined ? undefined : arn,
      createdDate: value === undefined ? undefined : versions.get(versionId ?? "")?.createdAt,
    };
  }
}

/** gRPC clients accept 4 MiB by default. JSON is longer than the same message in protobuf. */
const maxResponseBytes = 4_000_000;

function requireFitting(response: Response): void {
  // Encoding is slow, and makes no response more than three times as long as this.
  if (3 * JSON.stringify(response).length <= maxResponseBytes) return;
  if (encodeResponse("GetEnvironment", response).length <= maxResponseBytes) return;
  throw new ReadLimitError(`Its names and values exceed ${maxResponseBytes} bytes`);
}
