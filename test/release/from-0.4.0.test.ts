import { describeMixedRegions } from "./mixed-regions.ts";
import { describeRollingUpgrade } from "./rolling-upgrade.ts";

describeRollingUpgrade("0.4.0");
describeMixedRegions("0.4.0");
