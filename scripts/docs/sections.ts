// The generated sections of the manual, by the name that a page gives in its marker.
import { serviceSchema } from "../../src/agent/config.ts";
import { connectionFields } from "../../src/contract/sensitive.ts";
import { commandReference } from "./commands.ts";
import { configurationReference } from "./configuration.ts";
import { localCheckReference, readinessReference, regionCheckReference } from "./health.ts";
import type { Sections } from "./pages.ts";
import { recipeSections } from "./recipes.ts";
import {
  actionReference,
  conditionKeyReference,
  errorReference,
  hazardReference,
  limitReference,
  metricReference,
  rateReference,
  stateReference,
} from "./references.ts";

export const sections: Sections = {
  actions: actionReference,
  "agent-configuration": () => configurationReference(serviceSchema),
  commands: commandReference,
  "condition-keys": conditionKeyReference,
  configuration: configurationReference,
  "connection-fields": () => Array.from(connectionFields, (name) => `\`${name}\``).join(", "),
  connections: () => limitReference("connections"),
  errors: errorReference,
  "failed-sign-ins": () => limitReference("failedSignIns"),
  hazards: hazardReference,
  "local-checks": localCheckReference,
  metrics: metricReference,
  quotas: () => limitReference("quotas"),
  "rate-limits": rateReference,
  "readiness-checks": readinessReference,
  "region-checks": regionCheckReference,
  "stored-state": stateReference,
  ...recipeSections,
};
