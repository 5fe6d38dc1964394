// Finds the secrets that a replicated environment would lack in another region. It would fail
// there, or silently have fewer variables or an inherited value in place of its own.
import { definitionName } from "../../../contract/environment-definition.ts";
import { folderOf } from "../../../contract/references.ts";
import { definesEnvironment } from "../../../core/secrets/commands/accept-definition.ts";
import type { SecretRecord } from "../../../core/secrets/secret.ts";
import type { OperationCall } from "../../../core/services/operation-call.ts";
import { sharedSecrets } from "../../../core/services/walk-secrets.ts";
import type { Findings } from "./findings.ts";

export class EnvironmentSources {
  readonly #call: OperationCall;
  readonly #to: string;
  /** For each folder or secret, one environment that needs it. */
  readonly #neededBy = new Map<string, string>();
  #isAnyAbsent = false;

  constructor(call: OperationCall, to: string) {
    this.#call = call;
    this.#to = to;
  }

  /** Call it for every secret, also for replicas, since a source may have any primary region. */
  visit(secret: SecretRecord): void {
    if (isAbsentFrom(this.#to, secret)) this.#isAnyAbsent = true;
    else if (definesEnvironment(secret)) {
      const folder = folderOf(secret.name);
      for (const each of [folder, ...(secret.definition?.sources ?? [])]) {
        this.#neededBy.set(each, folder);
      }
    }
  }

  async addMissing(findings: Findings): Promise<void> {
    if (!this.#isAnyAbsent || this.#neededBy.size === 0) return;
    const { deps, caller } = this.#call;
    const absent = sharedSecrets(deps.group.view, (each) => isAbsentFrom(this.#to, each), caller);
    for await (const { name } of absent) {
      const environment = this.#neededBy.get(name) ?? this.#includerOf(folderOf(name));
      if (environment === undefined) continue;
      findings.add("environment_source_missing", `${environment}: ${name}`);
    }
  }

  #includerOf(folder: string): string | undefined {
    if (folder === "" || this.#neededBy.has(folder)) return this.#neededBy.get(folder);
    // A folder with its own definition is no part of the folder around it.
    const own = this.#call.deps.group.view.secret(definitionName(folder));
    if (own !== undefined && definesEnvironment(own)) return undefined;
    return this.#includerOf(folderOf(folder.slice(0, -1)));
  }
}

/** Whether the region lacks the secret, and is not to get it. A deleted secret is not missed. */
export function isAbsentFrom(to: string, { placement, deletion }: SecretRecord): boolean {
  if (deletion !== undefined || placement?.home === to) return false;
  return !placement?.copies.some(({ region, task }) => region === to && task === "copy");
}
