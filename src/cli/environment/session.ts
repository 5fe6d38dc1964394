// An environment as it is at one moment: its secrets, the values that were read, and its variables.
import type { Command } from "commander";
import { closestWord } from "../../base/closest-word.ts";
import type { HoldfastClient } from "../../client/client.ts";
import { Resolver } from "../../client/resolver.ts";
import {
  hasVariables,
  identifier,
  hasUnreadVariables,
  isNamedByValue,
  variablesOf,
  type FolderSecret,
  type Variable,
} from "../../features/environments/shared/variables.ts";
import { ResolveError, type Template } from "../../contract/references.ts";
import { readProblem } from "../changes/read-secrets.ts";
import { CommandFailure, isCallError } from "../core/errors.ts";
import type { ProposeOptions } from "../core/input.ts";
import { printWarning } from "../core/output.ts";
import { warningOf, type PartialNotice } from "../core/partial-list.ts";
import { referenceTo } from "../../features/environments/shared/binding.ts";
import { Delivery, requireAllowed } from "../../features/environments/shared/delivery.ts";
import { findGaps } from "../run/listed-variables.ts";
import { Listing, type ListedFolder } from "../run/listing.ts";
import type { Environment } from "../run/project.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { checkAll, unreadableAmong } from "../../contract/permissions.ts";

export interface EnvironmentOptions extends ProposeOptions {
  readonly environment?: string | undefined;
  readonly force?: true;
}

interface Unresolved {
  readonly reason: string;
}

export class Session implements Disposable {
  readonly client: HoldfastClient;
  readonly environment: Environment;
  readonly resolver: Resolver;
  /** What to say about each folder that the caller may not see all of. */
  readonly partial = new Map<string, string>();
  /** Why each of these secrets could not be read. */
  readonly unreadable = new Map<string, string>();
  /** Set if the nearest region did not respond, and this one has only replicas. */
  fallback: string | undefined;
  folders: readonly ListedFolder[] = [];
  variables: ReadonlyMap<string, Variable> = new Map();
  readonly #listing: Listing;
  readonly #delivery = new Delivery();

  /** Reads only the secrets whose names do not say which variables they hold. */
  static async open(client: HoldfastClient, environment: Environment): Promise<Session> {
    const session = new Session(client, environment);
    const folders = await session.#listing.load(environment);
    for (const { prefix, notice } of folders) {
      const warning = warningOf(notice);
      if (warning !== undefined) session.partial.set(prefix, warning);
    }
    session.#update(folders);
    if (environment.isUnread) return session;
    // No other secret can win over one of the last folder that has the variable's own name.
    const only = session.variables.get(environment.only ?? "");
    if (only?.isOwn === true && only.prefix === session.home) return session;
    await session.#read((secret, prefix) => isNamedByValue(prefix, secret));
    return session;
  }

  private constructor(client: HoldfastClient, environment: Environment) {
    this.client = client;
    this.environment = environment;
    this.#listing = new Listing(client);
    const leased = environment.needs === undefined ? "resolve" : "reject";
    this.resolver = new Resolver(this.#listing, "environment", leased);
  }

  [Symbol.dispose](): void {
    this.client.close();
  }

  /** As it is now, through the same connection. */
  reopened(): Promise<Session> {
    return Session.open(this.client, this.environment);
  }

  /** The folder that takes the writes. */
  get home(): string {
    return this.environment.folders.at(-1) ?? "";
  }

  get definition(): ListedFolder["definition"] {
    return this.folders.at(-1)?.definition;
  }

  /** Neither a project nor a definition says that it exists, so its name may be mistyped. */
  get isBareFolder(): boolean {
    return this.environment.name.includes("/") && this.definition === undefined;
  }

  /** Its own folder has no secret that the caller sees, not even a deleted one. */
  get isEmpty(): boolean {
    return this.folders.at(-1)?.secrets.length === 0;
  }

  /** Whether the variable comes from a folder that the definition includes. */
  inherits(name: string): boolean {
    const { prefix = this.home } = this.variables.get(name) ?? {};
    return this.definition !== undefined && prefix !== this.home;
  }

  get tokenWarning(): string | undefined {
    return this.#listing.tokenWarning;
  }

  /** Each read is audited, and counts among the values that the caller has seen. */
  async read(names: Iterable<string> = this.variables.keys()): Promise<void> {
    const wanted = new Set(Array.from(names, (name) => this.variables.get(name)?.secret));
    await this.#read((secret) => wanted.has(secret));
  }

  /** Adds to `unreadable` without a read, so that nothing is denied or audited. */
  async findUnreadable(secrets: Iterable<Pick<FolderSecret, "name">>): Promise<void> {
    const names = new Set(Array.from(secrets, ({ name }) => name));
    for (const name of await unreadableAmong(this.client, [...names])) {
      this.unreadable.set(name, `You may not read ${name}.`);
    }
  }

  async #read(isWanted: (secret: FolderSecret, prefix: string) => boolean): Promise<void> {
    const wanted = new Set(
      this.folders.flatMap(({ prefix, secrets }) =>
        secrets.filter(
          (each) => each.value === undefined && hasVariables(each) && isWanted(each, prefix),
        ),
      ),
    );
    await this.findUnreadable(wanted);
    const withValue = async (secret: FolderSecret): Promise<FolderSecret> => {
      const { name: secretId } = secret;
      if (!wanted.has(secret) || this.unreadable.has(secretId)) return secret;
      try {
        const { versionId } = await this.resolver.read({ secretId });
        return { ...secret, versionId, value: (await this.resolver.content({ secretId })).value };
      } catch (error) {
        this.unreadable.set(secretId, readProblem(error));
        return secret;
      }
    };
    const folders = this.folders.map(async (folder) => ({
      ...folder,
      secrets: await Promise.all(folder.secrets.map(withValue)),
    }));
    this.#update(await Promise.all(folders));
  }

  /**
   * For a command that shows the whole environment, but reads its secrets one by one. If a read of
   * the whole would fail, this method makes that read, so that the server denies and audits it. It
   * throws only a denial of the environment's own ARN, because the command reports the others.
   */
  async requireReadable(): Promise<void> {
    const { client, home, environment } = this;
    const { notice, secrets = [] } = this.folders.at(-1) ?? {};
    if (this.definition !== undefined) {
      const check = { action: "holdfast:GetEnvironment", resource: home };
      const [isAllowed] = await checkAll(client, [check]);
      if (isAllowed === true) return;
    } else if (notice === undefined || secrets.length > 0) return;
    const name = environment.definition && home;
    try {
      await client.getEnvironment({ name, folders: environment.folders, view: "sources" });
    } catch (error) {
      if (!isCallError(error) || error.denial?.resource === home) throw error;
    }
  }

  /**
   * Tries to read a secret that `read` has skipped as unreadable, so that the server denies and
   * audits the attempt. Call it if the user has requested the value. One attempt stands for all.
   */
  async attemptUnreadable(secretId = [...this.unreadable.keys()][0]): Promise<void> {
    if (secretId !== undefined) await this.resolver.read({ secretId }).catch(readProblem);
  }

  #update(folders: readonly ListedFolder[]): void {
    this.folders = folders;
    this.variables = variablesOf(folders);
    this.resolver.enter(folders, this.variables);
  }

  /**
   * Returns the value that the server's read would deliver. Call this once for each variable,
   * because each call counts toward the environment's size. Rejects as the resolver does.
   */
  async deliver(variable: Variable): Promise<string> {
    const value = await this.resolver.resolve([referenceTo(variable)]);
    requireAllowed(variable, this.folders);
    return this.#delivery.add(variable, value);
  }

  /** What `deliver` returns, or why it fails. */
  tryDeliver(variable: Variable): Promise<string | Unresolved> {
    return this.#attempt(variable, () => this.deliver(variable));
  }

  /** The resolved value, even if no program could receive it, or why there is none. */
  outcome(source: Variable | Template): Promise<Buffer | Unresolved> {
    return this.#attempt(source, () =>
      this.resolver.render("secret" in source ? [referenceTo(source)] : source),
    );
  }

  async #attempt<Value>(
    source: Variable | Template,
    resolve: () => Promise<Value>,
  ): Promise<Value | Unresolved> {
    const reason = "secret" in source ? this.unreadable.get(source.secret.name) : undefined;
    if (reason !== undefined) return { reason };
    try {
      return await resolve();
    } catch (error) {
      return { reason: error instanceof ResolveError ? error.message : readProblem(error) };
    }
  }

  /** Why `variables` may lack some. Throws if the caller sees nothing of a required folder. */
  gaps(required: readonly ListedFolder[] = this.folders): readonly string[] {
    for (const { prefix, secrets, notice } of required) {
      if (notice !== undefined && secrets.length === 0) throw noAccess(prefix, notice);
    }
    const unknown = this.folders.flatMap(({ prefix, secrets }) =>
      secrets.filter((each) => this.unreadable.has(each.name) && isNamedByValue(prefix, each)),
    );
    return [
      ...(this.fallback === undefined ? [] : [this.fallback]),
      ...findGaps(this.folders, this.environment),
      ...unknown.map(({ name }) => `You cannot read ${name}, so its variables are not known.`),
    ];
  }

  /** Returns whether there are gaps. */
  warnOfGaps(self: Command, required?: readonly ListedFolder[]): boolean {
    const gaps = this.gaps(required);
    for (const gap of gaps) printWarning(gap, self);
    return gaps.length > 0;
  }

  /** Throws `CommandFailure`. */
  require(name: string): Variable {
    const variable = this.variables.get(name);
    if (variable !== undefined) return variable;
    const message = `${this.environment.name} has no variable ${name}`;
    throw new CommandFailure("variable_not_found", message, this.adviceFor(name));
  }

  /** An unread secret whose name suggests that it holds this variable. */
  likelySourceOf(name: string): string | undefined {
    return this.folders.at(-1)?.secrets.find((each) => {
      const word = identifier(each.name.slice(this.home.length).toUpperCase());
      return hasUnreadVariables(this.home, each) && `${name}_`.startsWith(`${word}_`);
    })?.name;
  }

  /** For a name that is not among the variables. */
  adviceFor(name: string): string {
    const [gap] = this.gaps();
    const near = closestWord(name, this.variables.keys());
    if (name.includes("/")) return `For a secret, use ${quotedCommand("secret get", name)}.`;
    const source = this.likelySourceOf(name);
    if (source !== undefined) return `It may come from ${source}, which you cannot read.`;
    if (near !== undefined && name.length > 3) return `Did you mean ${near}?`;
    return (
      gap ??
      `Run ${quotedCommand("list", { environment: this.environment.name })} to see the variables.`
    );
  }
}

function noAccess(prefix: string, { message, advice, lacksGrant }: PartialNotice): CommandFailure {
  const reason = lacksGrant ? `You have no grant on ${prefix}.` : message;
  return new CommandFailure("access_denied", reason, advice);
}
