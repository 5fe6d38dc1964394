// The node's operational log: one JSON line per event, on standard output. Only the fields listed
// here can be logged, which keeps out requests, responses and any bytes attached to an error.
import { pino } from "pino";

export type LogLevel = "fatal" | "error" | "warn" | "info" | "debug" | "trace" | "silent";

/** The logger adds these fields to every line. `LogFields` omits them to avoid duplicates. */
export interface LogBindings {
  readonly nodeId?: string;
  readonly region?: string;
}

/** The fields that a caller may add to the message of one line. */
export interface LogFields {
  readonly address?: string | undefined;
  readonly role?: string | undefined;
  readonly term?: number | undefined;
  readonly leader?: string | undefined;
  readonly requestId?: string | undefined;
  readonly operation?: string | undefined;
  readonly reason?: string | undefined;
  /** Logged as its name, message and stack, with the names and messages of up to four causes. */
  readonly error?: unknown;
}

export interface Log {
  fatal(sentence: string, fields?: LogFields): void;
  error(sentence: string, fields?: LogFields): void;
  warn(sentence: string, fields?: LogFields): void;
  notice(sentence: string, fields?: LogFields): void;
}

export function createLog(level: LogLevel, bindings: LogBindings): Log {
  // Synchronous, so that the last line before an exit is not lost.
  const logger = pino({ level, base: bindings }, pino.destination({ dest: 1, sync: true }));
  return {
    fatal: (sentence, fields) => {
      logger.fatal(printable(fields), sentence);
    },
    error: (sentence, fields) => {
      logger.error(printable(fields), sentence);
    },
    warn: (sentence, fields) => {
      logger.warn(printable(fields), sentence);
    },
    notice: (sentence, fields) => {
      logger.info(printable(fields), sentence);
    },
  };
}

function printable(fields: LogFields | undefined): object {
  if (fields === undefined) return {};
  const { error, ...plain } = fields;
  return error === undefined ? plain : { ...plain, error: describeError(error) };
}

const causesShown = 4;

function describeError(error: unknown, depth = 0): unknown {
  if (!(error instanceof Error)) return { message: "a value that is not an Error was thrown" };
  const { name, message, stack, cause } = error;
  const fields = depth === 0 ? { name, message, stack } : { name, message };
  if (cause === undefined || depth === causesShown) return fields;
  return { ...fields, cause: describeError(cause, depth + 1) };
}
