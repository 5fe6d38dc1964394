// The placeholders that name something which the region can list.
import { pathKinds, sources } from "../../../src/cli/guesses/names.ts";

export const namedKinds = [...Object.keys(sources), ...pathKinds, "variable"];
