// Reads the current values of many secrets. The caller alone keeps them.
import { contentOf } from "../../features/environments/shared/evaluator.ts";
import type { Content } from "../../features/environments/shared/variables.ts";
import { call, type ResponseOf } from "../api.ts";
import { client } from "../ui/client.ts";
import { can } from "../ui/can.ts";
import { readValue, type Value } from "../values/reveal.ts";
import { maxChecks, unreadableAmong } from "../../contract/permissions.ts";

export type Outcome =
  | { readonly versionId: string | undefined; readonly value: Content }
  | { readonly problem: string };

type BatchError = ResponseOf<"BatchGetSecretValue">["errors"][number];

const maxInBatch = 20;

function outcomeOf({ versionId, secretString, secretBinary = new Uint8Array() }: Value): Outcome {
  return { versionId, value: secretString ?? contentOf(secretBinary) };
}

/** A batch needs a permission of its own. */
async function readBatch(names: readonly string[]): Promise<[string, Outcome][]> {
  if (names.length === 1 || !(await can("BatchGetSecretValue"))) {
    return Promise.all(names.map(async (name) => [name, outcomeOf(await readValue(name))]));
  }
  // The page reads settings by itself, which must not keep an idle session alive.
  const request = { secretIdList: names };
  const { secretValues, errors } = await call("BatchGetSecretValue", request, { background: true });
  return [
    ...secretValues.map((each): [string, Outcome] => [each.name ?? "", outcomeOf(each)]),
    ...(await Promise.all(errors.map(explain))),
  ];
}

/** A batch has AWS's general message, but a single read names the key that is disabled. */
async function explain({
  secretId = "",
  errorCode,
  message = "",
}: BatchError): Promise<[string, Outcome]> {
  if (errorCode !== "DecryptionFailure") return [secretId, { problem: message }];
  const toProblem = (error: unknown): Outcome => ({ problem: (error as Error).message });
  return [secretId, await readValue(secretId).then(outcomeOf, toProblem)];
}

/** A hundred at a time. It checks first, because a denied read could raise an alarm. */
export async function* readValues(names: readonly string[]): AsyncGenerator<[string, Outcome][]> {
  for (let at = 0; at < names.length; at += maxChecks) {
    const some = names.slice(at, at + maxChecks);
    const unreadable = await unreadableAmong(client, some);
    const readable = some.filter((name) => !unreadable.includes(name));
    const batches = Array.from({ length: Math.ceil(readable.length / maxInBatch) }, (_, each) =>
      readBatch(readable.slice(each * maxInBatch, (each + 1) * maxInBatch)),
    );
    const denied = unreadable.map((name): [string, Outcome] => [
      name,
      { problem: "You may not read this value." },
    ]);
    yield [...denied, ...(await Promise.all(batches)).flat()];
  }
}
