// The driver program of leases.
import { serveTarget } from "../../rotation/engines/serve-target.ts";
import { leasingEngines } from "./leasing-engines.ts";

serveTarget(leasingEngines, (session) => session.leased);
