// Stores variables and definitions of environments.
import type { HoldfastClient } from "../../src/client/client.ts";
import { definitionTag, type Definition } from "../../src/contract/environment-definition.ts";

/** In one batch. An object is a definition, and undefined deletes the secret. */
export async function storeAll(
  client: HoldfastClient,
  values: Readonly<Record<string, string | Partial<Definition> | undefined>>,
): Promise<void> {
  const changes = Object.entries(values).map(([name, value]) => {
    if (value === undefined) return { name, action: "delete" };
    const isText = typeof value === "string";
    const versions = [{ secretString: isText ? value : JSON.stringify(value) }];
    const tags = isText ? undefined : [{ key: definitionTag, value: "" }];
    return { name, action: "put", versions, tags };
  });
  await client.changeSecrets({ changes });
}
