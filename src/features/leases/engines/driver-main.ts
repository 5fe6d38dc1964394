// The driver program of leases.
import { serveTarget } from "../../rotation/api.ts";
import { leasingEngines } from "./leasing-engines.ts";

serveTarget(leasingEngines, (session) => session.leased);
