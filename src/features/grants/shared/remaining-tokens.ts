// Warns of the service tokens that outlive a deleted environment. They stay so that undoing the
// deletion brings the application back, but they would also open a new environment of that name.
import { commandLine } from "../../../contract/commands/remedy.ts";
import { pagesOf } from "../../../contract/pages.ts";
import type {
  ListServiceTokensRequest,
  ListServiceTokensResponse,
} from "../../../generated/public-contract.ts";

/** Returns one message for each token of the folder that the caller may list. */
export async function describeRemainingTokens(
  list: (request: ListServiceTokensRequest) => Promise<ListServiceTokensResponse>,
  folder: string,
): Promise<readonly string[]> {
  const messages: string[] = [];
  try {
    for await (const page of pagesOf((nextToken) => list({ prefix: folder, nextToken }))) {
      for (const { name = "" } of page.serviceTokens.filter(({ prefix }) => prefix === folder)) {
        const revocation = commandLine("token revoke", name, { environment: folder });
        messages.push(
          `The service token ${name} is not deleted with the environment, and will have access to ${folder} if that is created again. To revoke it: ${revocation}`,
        );
      }
    }
  } catch (error) {
    if ((error as { code?: string }).code !== "access_denied") throw error;
  }
  return messages;
}
