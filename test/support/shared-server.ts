// Servers that the test files of one worker use in turn.

/** After this long, an idle server has used as much CPU time as a new start would. */
const keptMs = 60_000;

const idle = new Map<
  string,
  { readonly server: AsyncDisposable; readonly timer: NodeJS.Timeout }
>();

/**
 * Disposing of the result hands the server on, with its contents, to the next test with its key.
 * The server must not keep the worker alive, and must end with it.
 */
export async function sharedServer<Server extends AsyncDisposable>(
  key: string,
  start: () => Promise<Server>,
): Promise<Server> {
  const kept = idle.get(key);
  idle.delete(key);
  clearTimeout(kept?.timer);
  const server = (kept?.server as Server | undefined) ?? (await start());
  const stop = (): void => {
    idle.delete(key);
    void server[Symbol.asyncDispose]();
  };
  return {
    ...server,
    async [Symbol.asyncDispose]() {
      idle.set(key, { server, timer: setTimeout(stop, keptMs).unref() });
    },
  };
}
