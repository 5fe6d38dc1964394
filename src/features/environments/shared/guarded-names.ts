// Lists the variables that are too dangerous to set without explicit permission.
//
// An environment sets a "guarded" variable, such as NODE_OPTIONS, only if the user names it with
// `run --env` or, for other clients, if the definition allows it. A project file may come from an
// untrusted repository, so more names are "reserved" there, such as HTTPS_PROXY.

/**
 * These variables control which code a program loads. If a secret could set one, permission to
 * write that secret would be permission to run code.
 */
const loader = new RegExp(
  `^(?:${[
    "PATH|HOME|SHELL|ENV|BASH_ENV|BASH_FUNC_.*|SHELLOPTS|BASHOPTS|IFS|PS[0-4]|PROMPT_COMMAND|ZDOTDIR",
    "LD_(?:PRELOAD|LIBRARY_PATH|AUDIT|DEBUG.*|PROFILE.*)|DYLD_.*|GCONV_PATH|GLIBC_TUNABLES",
    "OPENSSL_(?:CONF|ENGINES|MODULES)|NODE_(?:OPTIONS|PATH)|PYTHON(?:PATH|HOME|STARTUP|WARNINGS)",
    "PERL(?:5OPT|5LIB|LIB|5DB)|RUBY(?:OPT|LIB)|PHPRC|PHP_INI_SCAN_DIR|CLASSPATH",
    "(?:JAVA_TOOL|_JAVA|JDK_JAVA)_OPTIONS|DOTNET_STARTUP_HOOKS|CORECLR_PROFILER.*",
    "GIT_(?:SSH|SSH_COMMAND|EXEC_PATH|ASKPASS|CONFIG.*)|BROWSER",
  ].join("|")})$`,
);

/**
 * These variables configure a tool that holds the user's own credentials, or that runs commands.
 */
const tool = /^(?:HOLDFAST_.*|XDG_CONFIG_HOME|NPM_CONFIG_.*|AWS_CONFIG_FILE)$/i;

/**
 * These variables control where a program connects and which servers it trusts. A project file that
 * set one could send credentials to another server.
 */
const connection = new RegExp(
  `^(?:${[
    "(?:HTTPS?|ALL|GRPC|NO)_PROXY|AWS_(?:ENDPOINT_URL.*|SHARED_CREDENTIALS_FILE)",
    "(?:AWS|CURL|REQUESTS)_CA_BUNDLE|SSL_CERT_(?:FILE|DIR)|SSLKEYLOGFILE",
    "NODE_(?:EXTRA_CA_CERTS|TLS_REJECT_UNAUTHORIZED)",
  ].join("|")})$`,
  "i",
);

export function controlsLoading(name: string): boolean {
  return loader.test(name);
}

export function isGuardedInEnvironment(name: string): boolean {
  return loader.test(name) || tool.test(name);
}

export function isReservedInProject(name: string): boolean {
  return isGuardedInEnvironment(name) || connection.test(name);
}

/** Completes the message "NAME controls ..." for a guarded or reserved variable. */
export function describeWhatItControls(name: string): string {
  return loader.test(name) ? "the code that a program loads" : "where a program connects";
}
