import { dayMs } from "../../../src/core/secrets/limits.ts";
import type { Drill } from "./drill.ts";
import type { SimulatedSite } from "./simulated-site.ts";

export const expiryDrill: Drill<SimulatedSite> = {
  check: "leader/expiry",
  when: "a token in use near its end",
  cause: async (site) => {
    await site.america.call("CreatePrincipal", { principal: "user/ci" });
    const request = { principal: "user/ci", lifetimeSeconds: 90 * 86_400 };
    const { tokenId = "" } = await site.america.call("CreateToken", request);
    site.regions.fleet.clock.advance(80 * dayMs);
    await site.noteUse(tokenId);
  },
  prints: /^warning: The token \w+ of user\/ci expires at/,
  remedy: async (_site, follow) => {
    await follow("access token create");
    await follow("access token delete");
  },
};
