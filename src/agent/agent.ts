// `holdfast agent`: runs the service and the templates until a signal ends it. SIGHUP reloads the
// settings.
import type { Logger } from "pino";
import { HoldfastError } from "../client/call-errors.ts";
import { SettingsError } from "../client/environment.ts";
import { ResolveError } from "../contract/references.ts";
import { openLog } from "./log.ts";
import { Service } from "./service.ts";
import { readSettings, type AgentOptions, type Settings } from "./settings.ts";
import { Templates } from "./templates.ts";

/** Throws `SettingsError`, `ResolveError`, or the `HoldfastError` for a rejected token. */
export async function runAgent(options: AgentOptions): Promise<void> {
  const stopping = new AbortController();
  let interruption = new AbortController();
  for (const name of ["SIGTERM", "SIGINT", "SIGHUP"]) {
    process.on(name, () => {
      if (name !== "SIGHUP") stopping.abort();
      interruption.abort();
    });
  }
  // SIGUSR1 would open the inspector of a process that holds secrets.
  process.on("SIGUSR1", () => undefined);

  let settings = await readSettings(options);
  const { log, configure } = openLog();
  configure(settings.logging);
  const templates = new Templates(settings.files, log, stopping.signal);
  const deps = { log, findTemplateProblem: () => templates.findProblem() };
  let service: Service | undefined = await Service.start(settings.service, deps);
  const report = (message: string): void => {
    log.info(
      { addresses: service?.listeners.addresses, templates: settings.files.length },
      message,
    );
  };
  const close = async (): Promise<void> => {
    await service?.[Symbol.asyncDispose]();
    service = undefined;
  };
  const use = async (next: Settings): Promise<Service> => {
    if (service?.hasSettings(next.service) === true) return service;
    await close();
    return Service.start(next.service, deps);
  };

  report("The agent has started");
  try {
    for (;;) {
      await templates.run(service.identities.own, interruption.signal);
      if (stopping.signal.aborted) return;
      interruption = new AbortController();
      try {
        const next = await readSettings(options, settings);
        service = await use(next);
        settings = next;
        configure(next.logging);
        templates.configure(next.files);
        report("Reloaded the configuration");
      } catch (error) {
        reportFailedReload(error, log);
        service = await use(settings);
      }
    }
  } finally {
    await close();
  }
}

function reportFailedReload(error: unknown, log: Logger): void {
  const isExpected =
    error instanceof SettingsError ||
    error instanceof ResolveError ||
    error instanceof HoldfastError;
  if (!isExpected) throw error;
  log.error(
    { reason: error.message },
    "Failed to reload the configuration; keeping the previous one",
  );
}
