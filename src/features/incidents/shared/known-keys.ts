// Lists the keys with which a leaver has encrypted or decrypted. Holdfast never sees the data of
// applications, so it cannot say what the leaver knows, and only a person can close such a row.
import { decryptions, encryptions } from "../../../contract/audit-activity.ts";
import type { KnownItem } from "./checklist.ts";
import { isoTime } from "./coverage.ts";
import { nearestRegion, type Inquiry, type RegionActivity } from "./inquiry.ts";
import { codeOf } from "../../../contract/api-client.ts";

/** The rows of keys have this in place of an environment. */
export const keysGroup = "data that keys encrypt";

export async function listKnownKeys(
  inquiry: Inquiry,
  activities: readonly RegionActivity[],
): Promise<readonly KnownItem[]> {
  const uses = activities.flatMap(({ operation = "", target, id, lastDate }) => {
    const isDecryption = decryptions.includes(operation);
    const keyId = isDecryption ? target : id;
    const isUse = isDecryption || encryptions.includes(operation);
    return isUse && keyId !== undefined ? { keyId, isDecryption, lastDate } : [];
  });
  const items: KnownItem[] = [];
  for (const [keyId, all] of Map.groupBy(uses, (use) => use.keyId)) {
    // A decryption may have revealed any of the key's data, so it decides the row.
    const decrypted = all.filter(({ isDecryption }) => isDecryption);
    const verb = decrypted.length > 0 ? "decrypted" : "encrypted";
    const dates = (decrypted.length > 0 ? decrypted : all).map(({ lastDate }) => lastDate);
    items.push({
      name: `key:${await nameOfKey(inquiry, keyId)}`,
      versionId: verb,
      environment: keysGroup,
      state: "in-use",
      why: `they last ${verb} with it on ${isoTime(Math.max(...dates)).slice(0, 10)}; replace the credentials in that data, and encrypt it with new data keys`,
    });
  }
  return items;
}

/** Returns the key's alias, if it has one and the caller may see it, and otherwise its ID. */
async function nameOfKey(inquiry: Inquiry, keyId: string): Promise<string> {
  try {
    const { keyMetadata } = await inquiry.call(nearestRegion, "DescribeKey", { keyId });
    return keyMetadata?.aliases[0] ?? keyId;
  } catch (error) {
    if (codeOf(error) === undefined) throw error;
    return keyId;
  }
}
