// All that the node and other features may import from this feature, besides its declaration.
export {
  definitionOf,
  itemsOf,
  masked,
  quotedAccount,
  setGrants,
} from "./engines/mysql-accounts.ts";
export { openMysql, type MysqlClient } from "./engines/mysql-client.ts";
export { defaultIdentification } from "./engines/mysql-passwords.ts";
export { mariadb, mysql, mysqlSession, requireWritable } from "./engines/mysql.ts";
export type { PostgresClient } from "./engines/postgres-client.ts";
export {
  missingClauses,
  roleOf,
  transactionSettings,
  untimed,
  verifierMaker,
} from "./engines/postgres-roles.ts";
export { openPostgresSession, postgres } from "./engines/postgres.ts";
export { serveTarget } from "./engines/serve-target.ts";
export { openInProcess, type RemoteSession } from "./engines/target-process.ts";
export { allowedAddresses, post } from "./external/post.ts";
export { builtInFunctionNames } from "./function-at.ts";
export {
  loginFrom,
  parseMembers,
  quoted,
  requireText,
  type Login,
  type SecretMembers,
} from "./functions/login.ts";
export { evenPassword } from "./functions/new-password.ts";
export {
  ignoreLasting,
  isLasting,
  isLoginRejection,
  misconfigured,
  RotationError,
} from "./functions/rotation-function.ts";
export { displayText } from "./functions/target-failure.ts";
export { connectTo } from "./functions/target-stream.ts";
export type { LoginChecks } from "./login-checks.ts";
export { findRotationFunction, rotationFunctionArn } from "./operations/rotation-functions.ts";
export { RetiredLogins } from "./retired-logins.ts";
export { setupVersionPrefix } from "./shared/setup-version.ts";
export type { Credential, DatabaseEngine, Session } from "./strategies/database-engine.ts";
