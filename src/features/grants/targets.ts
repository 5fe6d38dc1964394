// Whether a name without a final slash means a folder or one secret.
import { exactNameIn, secretNameIn } from "../../base/arn.ts";
import { prefixText, secretPrefix, withExceptions } from "../../core/access/grant-scope.ts";
import type { RecordReader } from "../../core/storage/codecs/record-table.ts";
import { contentsOf } from "../../core/services/all-records.ts";
import { holdersNamed, rulesId } from "../../core/services/authorization/grant-holders.ts";
import type { CallerInState } from "../../core/services/requirements.ts";
import { isDeniedSecret, parsePrefix } from "./folders.ts";
import { allTables } from "../../core/services/access/request-records.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import { grantHolderName, parseReadersFolder } from "./shares.ts";
import type { GrantTerms } from "../../core/access/grant-policy.ts";
import { invalid } from "../../contract/errors/invalid.ts";

type Deps = Pick<CallerInState, "deps">;

export interface Target {
  readonly prefix: string;
  /** The name, if what it means depends on which secrets exist. */
  readonly named?: string;
}

/** A request is authorized again before its commit, and must mean the same each time. */
const targets = new WeakMap<object, Promise<Target>>();

/**
 * A name means the secret that has it, unless the folder has secrets or rules. An ARN always means
 * its secret. Throws `validation_failed`.
 */
export function targetOf(
  call: CallerInState,
  request: { readonly prefix?: string | undefined },
): Promise<Target> {
  const target = targets.get(request) ?? resolve(call, request.prefix ?? "*");
  targets.set(request, target);
  return target;
}

/** Throws `validation_failed` for an ARN of another account. */
function nameIn({ deps: { group, identity } }: Deps, text: string): string {
  if (secretNameIn(text) !== text && text.split(":")[4] !== identity.account) {
    throw invalid("prefix", "not be an ARN of another account");
  }
  return exactNameIn(text, (name) => group.view.secret(name)?.arn);
}

async function resolve(call: CallerInState, text: string): Promise<Target> {
  const { deps } = call;
  const { view } = deps.group;
  const name = nameIn(call, text);
  const folder = parsePrefix(name);
  if (name !== text) return { prefix: secretPrefix(name) };
  const hasRules = deps.access.known.records.get(recordTables.approvalRules, rulesId(folder));
  if (folder !== `${name}/` || hasRules) return { prefix: folder };
  const range = {
    index: "name",
    prefix: folder,
    direction: "ascending",
    after: undefined,
  } as const;
  const isEmpty =
    view.isIndexComplete() && (await view.indexed({ ...range, limit: 1 })).length === 0;
  // A caller whom a Deny keeps from a secret must not learn that it exists.
  const isSecret = isEmpty && view.secret(name) && !isDeniedSecret(call, secretPrefix(name));
  return { prefix: isSecret ? secretPrefix(name) : folder, named: name };
}

/** The outermost folders inside this one that have rules of their own. */
export async function innerFolders({ deps }: Deps, prefix: string): Promise<readonly string[]> {
  const id = rulesId(prefix);
  const inner: string[] = [];
  for await (const [each] of contentsOf(deps.group.view, recordTables.approvalRules, id, id)) {
    if (!inner.some((outer) => each.prefix.startsWith(outer))) inner.push(each.prefix);
  }
  return inner;
}

/** The terms of the grant that a request would get now. */
export async function requestedTerms(call: Deps, terms: GrantTerms): Promise<GrantTerms> {
  return { ...terms, prefix: withExceptions(terms.prefix, await innerFolders(call, terms.prefix)) };
}

/** For a revocation, the secret may be gone: the holder's own grants say what the name means. */
export function revokedPrefix(
  call: Deps,
  records: RecordReader,
  { holder, prefix: text }: { readonly holder?: string | undefined; readonly prefix: string },
): string {
  const names = [nameIn(call, text), secretNameIn(text)] as const;
  const name = names[names.some((each) => call.deps.group.view.secret(each)) ? 0 : 1];
  const folder = parsePrefix(name);
  if (name !== text) return secretPrefix(name);
  if (holder === undefined || prefixText(folder) === name) return folder;
  const grants = holdersNamed(records, grantHolderName(call, holder)).flatMap(({ id }) =>
    allTables.flatMap((tables) => records.get(tables.grants, id)?.grants ?? []),
  );
  const now = call.deps.clock.now();
  const isHeld = grants.some(
    ({ prefix, readersOf, expiresAt = Infinity }) =>
      readersOf === parseReadersFolder(holder) && prefix === secretPrefix(name) && expiresAt > now,
  );
  return isHeld ? secretPrefix(name) : folder;
}
