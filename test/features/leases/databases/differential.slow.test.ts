import { describe } from "mocha";
import { differentialTests, servers } from "./differential.ts";

describe("an application with leased logins", () => {
  differentialTests(servers.slice(0, 1));
});
