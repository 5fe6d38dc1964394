import { describeRollingUpgrade } from "./rolling-upgrade.ts";

describeRollingUpgrade("0.1.0");
