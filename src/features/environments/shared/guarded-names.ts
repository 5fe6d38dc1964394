// The variables that a secret or a project file may not set by itself.

/** With one of these, permission to write a secret would be permission to run code. */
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

/** These configure a tool that holds the user's own credentials, or that runs commands. */
const tool = /^(?:HOLDFAST_.*|XDG_CONFIG_HOME|NPM_CONFIG_.*|AWS_CONFIG_FILE)$/i;

/** With one of these, a file in a repository could send credentials to another server. */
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

/** What a guarded or reserved variable controls. */
export function powerOf(name: string): string {
  return loader.test(name) ? "the code that a program loads" : "where a program connects";
}
