// A region with a few people and folders, for the tests of grants and access requests.
import type { Principal } from "../../../src/core/access/principal.ts";
import type { DraftOf } from "../../../src/contract/operations.ts";
import { announceOn } from "../../core/services/announced-members.ts";
import { emptyRegion } from "../../core/services/authorization/search/region.ts";
import { administrator, token } from "../../core/services/service-node.ts";

export type Level = DraftOf<"PutGrant">["level"];
export const hourMs = 3_600_000;
const secretNames = ["shop/dev/db", "shop/dev2/db", "shop/prod/db", "shop/prod/pci/card"];

export async function team() {
  const region = await emptyRegion(() => undefined);
  const { node } = region;
  await announceOn(node);
  for (const name of secretNames) {
    await node.call("CreateSecret", { name, clientRequestToken: token(1), secretString: name });
  }
  const user = async (name: string, ...groups: string[]): Promise<Principal> => {
    const principal = `user/${name}`;
    await node.call("CreatePrincipal", { principal });
    for (const group of groups) await node.call("AddToGroup", { principal, group });
    return region.tokenOf(principal);
  };
  for (const group of ["group/developers", "group/leads"]) {
    await node.call("CreateGroup", { group });
  }
  return {
    region,
    node,
    user,
    dana: await user("dana", "group/developers"),
    lee: await user("lee", "group/leads"),
    grant: (
      holder: string,
      level: Level,
      prefix: string,
      ...[by = administrator, durationSeconds]: [Principal?, number?]
    ) => node.call("PutGrant", { holder, level, prefix, durationSeconds }, by),
    /** The names of the secrets that the caller can read. */
    readable: async (caller: Principal): Promise<string[]> => {
      const reads = secretNames.map((secretId) =>
        node.call("GetSecretValue", { secretId }, caller).then(
          () => [secretId],
          () => [],
        ),
      );
      return (await Promise.all(reads)).flat();
    },
  };
}

export type Team = Awaited<ReturnType<typeof team>>;
