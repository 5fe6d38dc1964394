// What importing a .env file would do. It reads no stored value, so it cannot tell whether a secret
// that exists already has the value in the file.
import { envFields, limitProblem, nameProblem, type Entry } from "../../base/import-plan.ts";
import { jsonObject, plainValue } from "../../base/json-object.ts";
import type { RequestOf } from "../api.ts";
import { allowedAmong } from "../ui/can.ts";
import { currentVersionIn, describeIfFound } from "../values/reveal.ts";
import type { Dialect } from "../../base/dotenv-dialects.ts";

export interface ImportOptions {
  readonly text: string;
  readonly dialect: Dialect | "";
  readonly layout: "each" | "one";
  /** The prefix of each secret, or the name of the one. */
  readonly target: string;
  readonly existing: "skip" | "overwrite";
}

type Change = NonNullable<RequestOf<"ChangeSecrets">["changes"]>[number];

export interface Step extends Entry {
  readonly change?: Change;
}

/** Of one batch. */
const maxSecrets = 500;

/** Throws if the file cannot be parsed. */
export async function planImport(options: ImportOptions): Promise<readonly Step[]> {
  const { text, dialect, layout, target } = options;
  const { fields, entries } = envFields(text.replace(/\r\n?/g, "\n"), dialect || undefined);
  if (fields.size === 0) throw new Error("it has no keys");
  const secrets =
    layout === "one"
      ? [{ name: target, value: jsonObject(fields) }]
      : Array.from(fields, ([key, json]) => ({ name: target + key, value: plainValue(json) }));
  if (secrets.length > maxSecrets) {
    throw new Error(
      `it has over ${maxSecrets} keys; use "holdfast import", which has no such limit`,
    );
  }
  const names = secrets.map(({ name }) => name).filter((name) => nameProblem(name) === undefined);
  const [describe, create, update] = await Promise.all([
    allowedAmong("DescribeSecret", names),
    allowedAmong("CreateSecret", names),
    allowedAmong("PutSecretValue", names),
  ]);
  const permitted = (step: Step): Step =>
    step.change === undefined || (step.action === "create" ? create : update).has(step.name)
      ? step
      : { name: step.name, action: "invalid", detail: `you may not ${step.action} it` };
  const steps: Step[] = [];
  for (let at = 0; at < secrets.length; at += 4) {
    const some = secrets.slice(at, at + 4);
    steps.push(
      ...(await Promise.all(
        some.map(({ name, value }) => stepFor(name, value, options, describe)),
      )),
    );
  }
  return [...steps.map(permitted), ...entries];
}

async function stepFor(
  name: string,
  value: string,
  { existing, layout }: ImportOptions,
  describable: ReadonlySet<string>,
): Promise<Step> {
  if (value === "") return { name, action: "skip", detail: "a secret cannot be empty" };
  const detail = limitProblem({ name, versions: [{ value, labels: ["AWSCURRENT"] }] });
  if (detail !== undefined) return { name, action: "invalid", detail };
  const versions = [{ secretString: value }];
  // Creating fails if it exists after all.
  const found = describable.has(name) ? await describeIfFound(name) : undefined;
  if (found === undefined) {
    return { name, action: "create", change: { name, action: "create", versions } };
  }
  if (found.deletedDate !== undefined) {
    return { name, action: "invalid", detail: "it is scheduled for deletion" };
  }
  if (existing === "skip") return { name, action: "skip", detail: "it exists" };
  const expectedVersionId = currentVersionIn(found.versionIdsToStages) ?? "";
  const change = { name, action: "update", versions, expectedVersionId };
  const keys = layout === "one" ? ", without the keys that are not in the file" : "";
  return { name, action: "update", detail: `it gets a new version${keys}`, change };
}
