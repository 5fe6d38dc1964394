// A superuser's session, which stays open while calls follow each other.
import { utf8 } from "../../base/bytes.ts";
import { RefusedError } from "../../contract/errors/errors.ts";
import {
  loginFrom,
  parseMembers,
  requireText,
  type Login,
  type SecretMembers,
  isLoginRejection,
  misconfigured,
  RotationError,
  connectTo,
} from "../rotation/api.ts";
import type { LeasedUsers } from "./engines/leased-users.ts";
import { currentLabel, pendingLabel, previousLabel } from "../../core/secrets/secret.ts";
import { jobCall, type ServiceJobDeps } from "../../core/services/background-job.ts";
import type { ServiceDeps } from "../../core/services/deps.ts";
import { decodeOrigin, decodePrincipal } from "../../core/services/principal-codec.ts";
import { isMet, required } from "../../core/services/requirements.ts";
import { resourceNamed } from "../../core/services/secrets/find-secret.ts";
import { type LeaseDefinition, isLeased } from "./lease-definition.ts";
import { readVersion } from "../../core/services/secrets/read-secret.ts";
import { secretRequirements } from "../../core/services/secrets/requirements.ts";
import { Serial, type Slots } from "./waiting.ts";
import type { LeasingEngine, LeasingSession } from "./engines/leasing-engines.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";

export interface LeaseDeps extends ServiceJobDeps {
  /** By the `engine` field of the superuser's secret. Throws `RotationError`. */
  readonly engineFor: (name: string) => LeasingEngine;
}

/** The message of an error of the database or the region. Rethrows any other. */
export function problemOf(error: unknown): string {
  if (error instanceof RotationError || error instanceof RefusedError) return error.message;
  throw error;
}

function creatorOf({ creator }: LeaseDefinition) {
  return { principal: decodePrincipal(utf8(creator)), ...decodeOrigin(utf8(creator)) };
}

/** Creating logins needs this. Revoking does not: it must also work once the creator has left. */
export function requireCreator(deps: ServiceDeps, definition: LeaseDefinition): void {
  const call = { deps, caller: creatorOf(definition) };
  const request = { secretId: definition.masterarn };
  if (isMet(call, required(secretRequirements, call, "GetSecretValue", request))) return;
  throw misconfigured(
    `Its creator, ${call.caller.principal.arn}, may no longer read the superuser's secret. Run ${quotedCommand("lease update")} as a principal that may.`,
  );
}

export interface Database {
  readonly users: LeasedUsers;
  readonly engine: LeasingEngine;
  readonly login: Login;
  readonly members: SecretMembers;
  readonly signal: AbortSignal;
}

const times = { idleMs: 2_000, turnMs: 1_000, lifeMs: 30_000, workMs: 30_000, closeMs: 2_000 };

export class SuperuserSession {
  readonly #deps: LeaseDeps;
  readonly #slots: Slots;
  readonly #turns = new Serial();
  #stop = new AbortController();
  #open: { database: Database; session: LeasingSession; sinceMs: number; arn: string } | undefined;
  #idle: NodeJS.Timeout | undefined;
  #isClosed = false;

  /** `slots` bounds the driver processes of all secrets. */
  constructor(deps: LeaseDeps, slots: Slots) {
    this.#deps = deps;
    this.#slots = slots;
  }

  /** `work` is repeated once if a session that was kept open turns out to be broken. */
  use<Result>(
    definition: LeaseDefinition,
    work: (database: Database) => Promise<Result>,
  ): Promise<Result> {
    return this.#turns.run(async () => {
      clearTimeout(this.#idle);
      const { arn, sinceMs = 0 } = this.#open ?? {};
      const untilMs = sinceMs + (this.#slots.isWanted ? times.turnMs : times.lifeMs);
      const isReused = arn === definition.masterarn && performance.now() < untilMs;
      if (!isReused) await this.#end();
      try {
        return await this.#attempt(definition, work);
      } catch (error) {
        if (!isReused || !(error instanceof RotationError)) throw error;
        return await this.#attempt(definition, work);
      } finally {
        const ms = this.#slots.isWanted ? 0 : times.idleMs;
        this.#idle = setTimeout(() => void this.#turns.run(() => this.#end()), ms).unref();
      }
    });
  }

  close(): Promise<void> {
    this.#isClosed = true;
    this.#stop.abort();
    return this.#turns.run(() => this.#end());
  }

  async #attempt<Result>(
    definition: LeaseDefinition,
    work: (database: Database) => Promise<Result>,
  ): Promise<Result> {
    if (this.#open === undefined) {
      await this.#slots.take();
      this.#stop = new AbortController();
    }
    const timer = setTimeout(this.#stop.abort.bind(this.#stop), times.workMs);
    try {
      if (this.#isClosed) throw new RotationError("transport", "The node is stopping.");
      this.#open ??= {
        ...(await connect(this.#deps, definition, this.#stop.signal)),
        sinceMs: performance.now(),
        arn: definition.masterarn,
      };
      return await work(this.#open.database);
    } catch (error) {
      if (this.#open === undefined) this.#slots.release();
      await this.#end();
      throw error;
    } finally {
      clearTimeout(timer);
    }
  }

  async #end(): Promise<void> {
    const open = this.#open;
    if (open === undefined) return;
    this.#open = undefined;
    const timer = setTimeout(this.#stop.abort.bind(this.#stop), times.closeMs);
    await open.session[Symbol.asyncDispose]();
    clearTimeout(timer);
    this.#slots.release();
  }
}

export function isSameServer(one: SecretMembers, other: SecretMembers): boolean {
  return ["host", "port"].every((field) => String(one[field]) === String(other[field]));
}

/** During its rotation, or after a failover, the valid password may have another label. */
async function connect(deps: LeaseDeps, definition: LeaseDefinition, signal: AbortSignal) {
  let rejection: RotationError | undefined;
  let first: SecretMembers | undefined;
  for (const label of [currentLabel, pendingLabel, previousLabel]) {
    const members = await superuserFields(deps, definition, label);
    if (members === undefined || !isSameServer((first ??= members), members)) continue;
    const engine = deps.engineFor(requireText(members, "engine"));
    const login = loginFrom(members, engine);
    const session = await logInApart(engine, login, definition.databaseRole, signal);
    if (session instanceof RotationError) rejection ??= session;
    else {
      return { session, database: { users: session.leased, engine, login, members, signal } };
    }
  }
  throw (
    rejection ??
    misconfigured("The superuser's secret is deleted, empty, leased or not in this region.")
  );
}

/**
 * Users belong to the server, so any database will do. The one in the superuser's secret may be the
 * role's, which a holder can close, drop or give settings that end our session.
 */
async function logInApart(
  engine: LeasingEngine,
  login: Login,
  role: string,
  signal: AbortSignal,
): Promise<LeasingSession | RotationError> {
  const open = (dbname: string | undefined): Promise<LeasingSession | RotationError> =>
    engine.open({ ...login, dbname }, signal).catch(asFailure);
  const isApart = async (opened: LeasingSession | RotationError): Promise<boolean> =>
    !(opened instanceof RotationError) &&
    (await opened.leased.isControlledBy(role).catch(asFailure)) === false;
  let named = await open(login.dbname);
  const isWrongPassword = named instanceof RotationError && named.failure === "refused";
  if (login.dbname !== undefined && !isWrongPassword && !(await isApart(named))) {
    let other = await open(undefined);
    if (await isApart(other)) [named, other] = [other, named];
    if (!(other instanceof RotationError)) await other[Symbol.asyncDispose]();
  }
  const failure = named instanceof RotationError ? named : undefined;
  if (failure === undefined || isLoginRejection(named)) return named;
  throw failure;
}

function asFailure(error: unknown): RotationError {
  if (error instanceof RotationError) return error;
  throw error;
}

/** Whether anything accepts a connection where the superuser's secret says that the database is. */
export async function isListening(deps: LeaseDeps, definition: LeaseDefinition): Promise<boolean> {
  const members = await superuserFields(deps, definition, currentLabel);
  // A secret that is only scheduled for deletion can be restored.
  if (members === undefined) {
    return resourceNamed(deps.services, definition.masterarn).secret !== undefined;
  }
  const login = loginFrom(members, deps.engineFor(requireText(members, "engine")));
  const stream = await connectTo(login, new AbortController().signal).catch(asFailure);
  if (stream instanceof RotationError) return false;
  stream.destroy();
  return true;
}

export async function superuserFields(
  deps: LeaseDeps,
  definition: LeaseDefinition,
  label: string,
): Promise<SecretMembers | undefined> {
  const call = jobCall(deps);
  const { secret } = resourceNamed(call.deps, definition.masterarn);
  if (!secret?.labels.has(label) || secret.deletion || isLeased(secret)) return undefined;
  const { secretString = "" } = await call.deps.trail.recorded(
    "GetSecretValue",
    { ...call.caller, ...creatorOf(definition) },
    { secretId: secret.arn, versionStage: label },
    async () => readVersion(call, secret, { versionId: undefined, label }),
  );
  return parseMembers(secretString);
}
