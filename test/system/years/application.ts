// A program that reads its secrets from every node without a pause. Its parent tells it when to
// connect again, so that each certificate is verified at each date.
import { HoldfastClient } from "../../../src/client/client.ts";
import { hangMs } from "../../support/waiting.ts";

export interface Deployment {
  readonly token: string;
  readonly names: readonly string[];
  readonly nodes: readonly { readonly endpoint: string; readonly ca: string }[];
}

export interface Tally {
  readonly reads: number;
  readonly failures: readonly string[];
}

const tally = { reads: 0, failures: [] as string[] };
let isReading = false;
let readers: Promise<void>[] = [];

async function read({ token, names }: Deployment, node: Deployment["nodes"][number]) {
  const { endpoint, ca } = node;
  using client = new HoldfastClient({ endpoints: [endpoint], ca, token, deadlineMs: hangMs / 6 });
  do {
    try {
      const { secretValues, errors } = await client.batchGetSecretValue({ secretIdList: names });
      if (errors.length > 0) throw new Error(JSON.stringify(errors[0]));
      tally.reads += secretValues.length;
    } catch (error) {
      tally.failures.push(`${new Date().toISOString()} ${endpoint}: ${String(error)}`);
      return;
    }
  } while (isReading);
}

process.on("message", (order: Deployment | "finish your calls") => {
  isReading = order !== "finish your calls";
  if (order === "finish your calls") void Promise.all(readers).then(() => process.send?.(tally));
  else readers = order.nodes.map((node) => read(order, node));
});
