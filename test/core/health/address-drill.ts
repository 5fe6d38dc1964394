// The drill for a provider that was stored without a decision on its addresses.
import assert from "node:assert/strict";
import { changeRecords } from "../../../src/core/services/change-records.ts";
import { callOn } from "../services/access/known-user.ts";
import { addProvider } from "../../features/people/company.ts";
import type { Drill } from "./drill.ts";
import type { SimulatedSite } from "./simulated-site.ts";
import { recordTables } from "../../../src/core/storage/codecs/record-tables.ts";

export const addressDrill: Drill<SimulatedSite> = {
  check: "leader/addresses",
  when: "a provider of an earlier release",
  cause: async ({ america, regions }) => {
    await addProvider(america);
    await changeRecords(callOn({ parts: america.parts, clock: regions.fleet.clock }), (records) => {
      const stored = records.get(recordTables.identityProvider, "company") ?? assert.fail();
      const { trustsAddresses: _, ...earlier } = stored;
      records.put(recordTables.identityProvider, "company", earlier);
    });
  },
  prints: /^warning: The identity provider company is from an earlier release/,
  remedy: (_site, follow) => follow("access provider update"),
};
