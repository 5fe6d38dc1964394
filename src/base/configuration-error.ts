// Thrown by any component that finds its settings unusable at start-up.

/** A configuration that cannot be used: the node exits with 78 and is not started again. */
export class ConfigurationError extends Error {
  override readonly name = "ConfigurationError";
}
