import { describeLibraryDuringMove } from "./library-during-move.ts";
import { describeMixedRegions } from "./mixed-regions.ts";
import { describeRollingUpgrade } from "./rolling-upgrade.ts";

describeRollingUpgrade("0.9.0");
describeMixedRegions("0.9.0");
describeLibraryDuringMove("0.9.0");
