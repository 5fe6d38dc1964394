// A running member's trial of its next start, for the region's health checks and for the log.
import {
  notChecked,
  notCheckedYet,
  type Freshness,
  type NodeReport,
  type Problem,
  type StartCheck,
} from "../contract/health/finding.ts";
import type { RaftGroup } from "../core/consensus/raft-group.ts";
import type { KeyringService } from "../core/services/unsealing/keyring-service.ts";
import { readConfiguration } from "./config/config.ts";
import type { NodeContext } from "./node-context.ts";
import { PassphraseCheck } from "./passphrase-check.ts";
import { sourcesOf } from "./unseal-sources.ts";
import { isPipe } from "./config/named-files.ts";
import { checkStart, type StartProblem } from "./start-check.ts";

export interface NextStartDeps extends Pick<
  NodeContext,
  "configuration" | "certificates" | "clock" | "env" | "log" | "passphraseFile"
> {
  readonly group: Pick<RaftGroup, "view">;
  readonly keys: Pick<KeyringService, "tryUnsealing">;
}

export class NextStart {
  readonly #deps: NextStartDeps;
  readonly #passphrase: PassphraseCheck | undefined;
  #logged: ReadonlySet<string> = new Set();

  constructor(deps: NextStartDeps) {
    this.#deps = deps;
    if (deps.passphraseFile) this.#passphrase = new PassphraseCheck(deps.passphraseFile);
  }

  /** The files are read at every call. `freshness` decides only whether a key program runs. */
  async report(freshness: Freshness): Promise<NonNullable<NodeReport["nextStart"]>> {
    // A second read of a pipe could block the node.
    if (isPipe(this.#deps.configuration.file)) {
      return unchecked(notCheckedYet("its configuration was read from a pipe"));
    }
    const problems = await this.#check(freshness);
    this.#logNew(problems);
    const problemsOf = (name: StartCheck): Problem[] =>
      problems.filter(({ check }) => check === name).map(describe);
    const restart = problemsOf("restart");
    if (problems.some(({ step }) => step === "loading")) {
      return { ...unchecked(notChecked("its configuration cannot be loaded")), restart };
    }
    return {
      restart,
      certificates: problemsOf("certificates"),
      unsealing: problemsOf("unsealing"),
    };
  }

  /** The problem to show to an operator on the node's machine, who may just have changed a key. */
  async firstProblem(): Promise<Problem | undefined> {
    const { unsealing, certificates, restart } = await this.report("daily");
    return [...unsealing, ...certificates, ...restart].find(({ status }) => status !== "skipped");
  }

  #check(freshness: Freshness): Promise<readonly StartProblem[]> {
    const { configuration, certificates, clock, env, group, keys } = this.#deps;
    return checkStart(() => readConfiguration(configuration.file), {
      now: clock.now(),
      env,
      running: {
        configuration,
        view: group.view,
        certificates: certificates.chains(),
        tryUnsealing: async (next) => {
          const sources = sourcesOf(next);
          if (sources.length > 0) return keys.tryUnsealing(sources, freshness);
          const record = group.view.keyring();
          return record && this.#passphrase?.findProblem(record);
        },
      },
    });
  }

  #logNew(problems: readonly StartProblem[]): void {
    const reasons = problems
      .filter(({ status }) => status === "error")
      .map(({ message }) => message);
    for (const reason of reasons.filter((each) => !this.#logged.has(each))) {
      this.#deps.log.error("The node would not serve after a restart", { reason });
    }
    this.#logged = new Set(reasons);
  }
}

function unchecked(problem: Problem): NonNullable<NodeReport["nextStart"]> {
  const repeated = { ...problem, repeats: "restart" };
  return { restart: [problem], certificates: [repeated], unsealing: [repeated] };
}

function describe({ status, message, remedy, isUnchecked, failure }: StartProblem): Problem {
  if (failure === undefined) return { status, message, remedy, isUnchecked };
  return {
    status,
    message: `The node would not start again. ${message}`,
    remedy: remedy ?? "Correct that before the node is restarted.",
  };
}
