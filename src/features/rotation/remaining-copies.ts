// The copies of a credential that its rotation would leave behind: in another field of the secret,
// in the other secrets of its folder, and elsewhere beside the same host and user.
import { jsonFields, plainValue } from "../../base/json-object.ts";
import { folderOf } from "../../contract/references.ts";
import { hasStoredValue } from "../../core/secrets/owning-service.ts";
import { currentLabel, previousLabel, type SecretRecord } from "../../core/secrets/secret.ts";
import { mayRead, valueOf, type StoredPart } from "../../core/services/exposure/stored-parts.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { WorkSlices } from "../../core/services/work-slices.ts";
import type { Finding } from "./functions/rotation-function.ts";

export interface CopyFinding extends Finding {
  /** The secret that has the copy. */
  readonly copy?: string;
  /** Or the region that may have taken the secret over. */
  readonly region?: string;
}

/** The fields that the built-in functions change. */
const rotatedFields = ["password", "refresh_token", "access_token"];
/** A password such as `postgres` is also the name of a user or a database. */
const harmlessName = /(?:^|[/_])(?:USER|USERNAME|NAME|HOST|DB|DATABASE|ENGINE|DRIVER|TYPE)$/i;
const [maxNamed, maxSearched] = [50, 5_000];

function credentialsIn(text: string | undefined): readonly string[] {
  const fields = jsonFields(text ?? "");
  if (fields === undefined) return text ? [text.replace(/[\r\n]+$/, "")] : [];
  return rotatedFields.map((key) => plainValue(fields.get(key) ?? '""')).filter(Boolean);
}

export async function remainingCopies(
  call: OperationCall,
  secret: SecretRecord,
): Promise<readonly CopyFinding[]> {
  const { clock, group } = call.deps;
  const [current = [], previous = []] = [currentLabel, previousLabel].map((label) =>
    credentialsIn(valueOf(call.deps, secret, secret.labels.get(label))?.text),
  );
  if (current.length === 0) return [];
  const isOfLogin = loginTest(valueOf(call.deps, secret, secret.labels.get(currentLabel))?.text);
  if (!mayRead(call, secret)) return [notSearched("you may not read the secret")];
  const { names, isWhole, isCutOff } = await namesToSearch(call, folderOf(secret.name));
  const slices = new WorkSlices(clock, call.caller.deadlineMs);
  const findings: CopyFinding[] = [];
  let gap = isCutOff ? "the folder is too large" : undefined;
  for (const name of new Set([secret.name, ...names])) {
    if (slices.isOver()) await slices.rest();
    const other = group.view.secret(name, "once");
    if (other === undefined || other.deletion !== undefined || !hasStoredValue(other)) continue;
    const isNear = folderOf(name) === folderOf(secret.name);
    const value = mayRead(call, other) && valueOf(call.deps, other, other.labels.get(currentLabel));
    if (!value && isNear) gap = "you may not read every secret of the folder";
    if (!value || !(isNear || isOfLogin(value.text))) continue;
    findings.push(...copiesIn(name, value.parts, { login: secret, current, previous }));
  }
  const sentence = "Only its own folder was searched for copies, because the region is large.";
  return [
    ...findings.slice(0, maxNamed),
    ...(gap ? [notSearched(gap)] : []),
    ...(isWhole ? [] : [{ verdict: "works", sentence } as const]),
  ];
}

interface Credentials {
  readonly login: SecretRecord;
  readonly current: readonly string[];
  readonly previous: readonly string[];
}

function copiesIn(
  name: string,
  parts: readonly StoredPart[],
  { login, current, previous }: Credentials,
): CopyFinding[] {
  const findings = new Map<string, CopyFinding>();
  for (const { value, field } of parts.filter((each) => mayBeCopy(login, name, each.field))) {
    const place = field === undefined ? name : `${name}#${field}`;
    if (current.includes(value)) findings.set(place, copyOf(place, [name, login.name], "current"));
    else if (previous.includes(value)) {
      findings.set(place, copyOf(place, [name, login.name], "previous"));
    }
  }
  return [...findings.values()];
}

/** Every secret of a small region, and otherwise those of the folder. */
async function namesToSearch({ deps }: OperationCall, folder: string) {
  const range = {
    index: "name",
    direction: "ascending",
    after: undefined,
    limit: maxSearched,
  } as const;
  const under = async (prefix: string): Promise<string[]> =>
    (await deps.group.view.indexed({ ...range, prefix })).map(({ name }) => name);
  const all = await under("");
  if (all.length < maxSearched) return { names: all, isWhole: true, isCutOff: false };
  const inside = await under(folder);
  const names = inside.filter((name) => folderOf(name) === folder);
  return { names, isWhole: false, isCutOff: inside.length === maxSearched };
}

/** In another folder, the same password may be that of another database. */
function loginTest(login: string | undefined): (text: string | undefined) => boolean {
  const fields = jsonFields(login ?? "");
  const place = ["host", "username"].map((key) => plainValue(fields?.get(key) ?? '""'));
  return (text = "") => place.every((each) => each !== "" && text.includes(each));
}

function mayBeCopy(rotated: SecretRecord, name: string, field: string | undefined): boolean {
  const isOwn = name === rotated.name && (field === undefined || rotatedFields.includes(field));
  return !isOwn && !harmlessName.test(field ?? name);
}

function copyOf(
  place: string,
  [copy, login]: readonly [string, string],
  which: "current" | "previous",
): CopyFinding {
  const what =
    which === "current"
      ? "a copy of the credential, which stops working after a rotation"
      : "the credential from before the last rotation";
  return {
    verdict: "fails",
    copy,
    sentence: `${place} holds ${what}. Replace it with a reference, such as {{holdfast:${login}#password}}.`,
  };
}

function notSearched(why: string): CopyFinding {
  return { verdict: "untried", sentence: `Copies of the credential may be missed: ${why}.` };
}
