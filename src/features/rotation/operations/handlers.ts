// The handlers of the rotation API.
import * as rotate from "./rotate-secret.ts";
import * as reports from "./rotation-handlers.ts";
import * as registry from "./rotation-registry.ts";
import { handlersIn } from "../../../core/services/handlers-in.ts";

export const rotationHandlers = handlersIn(rotate, reports, registry);
