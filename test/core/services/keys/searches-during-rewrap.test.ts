// One seed. many-rewraps.slow.test.ts has further seeds.
import { describeSearchesDuringRewrap } from "./searches-during-rewrap.ts";

describeSearchesDuringRewrap(1);
