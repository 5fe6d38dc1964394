// Finds the stored references that no read follows, so that `doctor` can say how to declare each.
//
// A reference is part of a value. So only the values that the caller may read are searched, and
// each one that has such a reference is audited as read.
import { secretNameIn } from "../../base/arn.ts";
import type { ResponseOf } from "../../contract/operations.ts";
import { absoluteId, folderOf } from "../../contract/references.ts";
import type { IndexPlace } from "../../core/machine/state-view.ts";
import { currentLabel } from "../../core/secrets/secret.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { WorkSlices } from "../../core/services/work-slices.ts";
import type { UndeclaredReference } from "../../generated/public-contract.ts";
import { decryptVersion, findDefinition, readIndexPage } from "./definitions.ts";
import { Outline } from "./outline.ts";
import type { State } from "./planned-batch.ts";
import { isProblem } from "./problems.ts";
import { recordQuoted, type Quoted } from "./quoted-values.ts";
import { referencesIn } from "./shared/links.ts";
import { enclosingFolders } from "./shared/reach.ts";
import { folderNamed } from "./shared/variables.ts";
import { givesVariables } from "./snapshot.ts";
import { Sources } from "./sources.ts";

/** This limit applies to one environment, or one page of folders. See docs/reference/health.md. */
const maxUndeclared = 100;

type Referrer = Quoted & { readonly undeclared: ReadonlySet<string> };
type Folders = NonNullable<ResponseOf<"ListEnvironments">["environments"]>;

export async function listUndeclared(state: State, folder: string): Promise<UndeclaredReference[]> {
  try {
    const { links } = await Outline.build(state, folder);
    return quote(state.call, [...links.values()]);
  } catch (error) {
    if (!isProblem(error)) throw error;
    return [];
  }
}

/**
 * Searches the secrets that belong to no environment, from `start` until the monotonic time
 * `untilMs`. `after` says where to continue, and is absent at the end.
 */
export async function searchUndefinedFolders(
  call: OperationCall,
  { prefix, start, untilMs }: { prefix: string; start: IndexPlace | undefined; untilMs: number },
): Promise<{ readonly folders: Folders; readonly after?: IndexPlace }> {
  const { clock, group } = call.deps;
  const slices = new WorkSlices(clock, call.caller.deadlineMs, call.caller.signal);
  const found: UndeclaredReference[] = [];
  const toFolders = (): Folders =>
    Array.from(
      Map.groupBy(found, ({ secret = "" }) => folderOf(secret)),
      ([folder, undeclared]) => ({ prefix: folder, check: { undeclared } }),
    );
  for (let after = start; ;) {
    const { entries, isLast } = await readIndexPage(group.view, "name", prefix, after);
    for (const { name, ...place } of entries) {
      if (slices.isOver()) await slices.rest();
      const referrer = inspectSecret(call, name);
      if (referrer !== undefined) found.push(...quote(call, [referrer]));
      after = place;
      const isOver = found.length >= maxUndeclared || clock.monotonicMs() > untilMs;
      if (isOver) return { folders: toFolders(), after };
    }
    if (isLast) return { folders: toFolders() };
  }
}

/** Returns undefined for a member of an environment, and for a value that cannot be read. */
function inspectSecret(call: OperationCall, name: string): Referrer | undefined {
  if (enclosingFolders(name).some((each) => findDefinition(call, each))) return undefined;
  const secret = call.deps.group.view.secret(name, "once");
  const versionId = secret?.labels.get(currentLabel);
  if (secret === undefined || versionId === undefined || !givesVariables(secret)) return undefined;
  if (!new Sources(call).mayRead(secret)) return undefined;
  const folder = folderOf(name);
  const isInside = (target: string): boolean =>
    folderNamed(folder) === undefined ? target === name : folderOf(target) === folder;
  try {
    const value = decryptVersion(call, secret, versionId);
    const references = typeof value === "string" ? referencesIn(value) : [];
    const targets = references.map(({ secretId }) => secretNameIn(absoluteId(secretId, folder)));
    const undeclared = new Set(targets.filter((each) => !isInside(each)));
    return { name, versionId, isOpen: true, undeclared };
  } catch (error) {
    if (!isProblem(error)) throw error;
    return undefined;
  }
}

function quote(call: OperationCall, referrers: readonly Referrer[]): UndeclaredReference[] {
  // Each JSON key of a secret is a referrer of its own, and two may have the same target.
  const pairs = new Map(
    referrers.flatMap((referrer) =>
      Array.from(
        referrer.undeclared,
        (target) => [`${referrer.name} ${target}`, { referrer, target }] as const,
      ),
    ),
  );
  const named = [...pairs.values()].slice(0, maxUndeclared);
  recordQuoted(
    call,
    named.map(({ referrer }) => referrer),
    "caller",
  );
  return named.map(({ referrer, target }) => ({ secret: referrer.name, target }));
}
