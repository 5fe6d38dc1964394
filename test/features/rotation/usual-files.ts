// The files and commands into which people paste a database's password.

export interface Account {
  readonly host: string;
  readonly port: string;
  readonly user: string;
  readonly password: string;
}

/** Each key can serve as the name of a variable. */
export const usualFiles: Readonly<Record<string, (account: Account) => string>> = {
  URL: ({ host, port, user, password }) => `postgres://${user}:${password}@${host}:${port}/shop`,
  PGPASS: ({ host, port, user, password }) => `${host}:${port}:shop:${user}:${password}`,
  PGPASS_LINES: ({ host, port, user, password }) =>
    `# Backups\n${host}:${port}:*:${user}:${password}\n`,
  USERLIST: ({ user, password }) => `"${user}" "${password}"\n`,
  NETRC: ({ host, user, password }) => `machine ${host} login ${user} password ${password}\n`,
  COMMAND: ({ host, port, user, password }) =>
    `PGPASSWORD=${password} pg_dump -h ${host} -p ${port} -U ${user} shop`,
  FLAG: ({ host, user, password }) => `migrate --host ${host} -u ${user} --password ${password} up`,
  SCRIPT: ({ host, user, password }) =>
    `#!/bin/sh\nset -e\nPGPASSWORD='${password}' psql -h ${host} -U ${user}\n`,
  SQL: ({ host, user, password }) =>
    `CREATE USER MAPPING FOR report SERVER "${host}" OPTIONS (user '${user}', password '${password}');`,
  XML: ({ host, user, password }) =>
    `<source>\n  <host>${host}</host>\n  <user>${user}</user>\n  <password>${password}</password>\n</source>\n`,
  XML_ATTRIBUTE: ({ host, user, password }) =>
    `<property host="${host}" user="${user}" name="password" value="${password}"/>`,
  INI: ({ host, user, password }) => `[client]\nhost=${host}\nuser=${user}\npassword=${password}\n`,
  TOML: ({ host, user, password }) =>
    `[database]\nhost = "${host}"\nuser = "${user}"\npassword = "${password}"\n`,
  YAML: ({ host, user, password }) =>
    `production:\n  host: ${host}\n  username: ${user}\n  password: ${password}\n`,
  PROPERTIES: ({ host, port, user, password }) =>
    `db.url=jdbc:postgresql://${host}:${port}/shop\ndb.user=${user}\ndb.password=${password}\n`,
  DOTENV: ({ host, user, password }) => `DB_HOST=${host}\nDB_USER=${user}\nDB_PASS=${password}\n`,
  PHP: ({ host, user, password }) => `<?php\n$db = connect('${host}', '${user}', '${password}');\n`,
  JSON_ARGUMENTS: ({ host, user, password }) => JSON.stringify({ login: [host, user, password] }),
};
