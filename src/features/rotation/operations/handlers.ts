// The handlers of the rotation API.
import { handlersIn } from "../../../core/services/dispatch/handlers.ts";
import * as rotate from "./rotate-secret.ts";
import * as reports from "./rotation-handlers.ts";
import * as registry from "./rotation-registry.ts";

export const rotationHandlers = handlersIn(rotate, reports, registry);
