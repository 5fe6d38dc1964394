// The generated sections of the manual, by the name that a page gives in its marker.
import { configurationReference } from "./configuration.ts";
import type { Sections } from "./pages.ts";

export const sections: Sections = {
  configuration: configurationReference,
};
