// The driver program of rotations.
import { serveTarget } from "./serve-target.ts";
import { enginesByName } from "./engines-by-name.ts";

serveTarget(enginesByName);
