// A strict grammar of database URLs and connection strings. It reads a whole value or nothing, and
// rejects what drivers read in different ways, such as an unescaped @ or a key that is given twice.

/** Where a part is written, without its quotes, and what a driver makes of it. */
export interface Span {
  readonly start: number;
  readonly end: number;
  readonly value: string;
  /** Present where drivers decode percent escapes. */
  readonly urlPart?: "user" | "query" | undefined;
}

export interface Endpoint {
  /** In lower case, and without the brackets of an IPv6 address. */
  readonly host: string;
  readonly port: number | undefined;
}

export interface Connection {
  /** In lower case, without `jdbc:`. */
  readonly scheme: string | undefined;
  /** At least one. */
  readonly endpoints: readonly Endpoint[];
  readonly database: string | undefined;
  /** Its value is empty in `redis://:PASSWORD@HOST`. */
  readonly user: Span | undefined;
  readonly password: Span | undefined;
  /** Every part, by its key in lower case and without spaces, hyphens and underscores. */
  readonly parts: ReadonlyMap<string, Span>;
}

/** A key without a span is malformed. */
type Pair = readonly [key: string, span: Span | undefined];

const maxLength = 8_192;
const malformed: readonly Pair[] = [["", undefined]];

const synonyms = new Map(
  Object.entries({
    host: ["server", "servername", "datasource", "address", "addr", "hostaddr"],
    port: ["portnumber"],
    database: ["dbname", "db", "databasename", "initialcatalog"],
    user: ["username", "userid", "uid"],
    password: ["pwd", "psw"],
  }).flatMap(([key, others]) => others.map((other) => [other, key] as const)),
);

/** With one of these, the host does not say where the driver connects. */
const redirections = ["socket", "socketpath", "unixsocket", "service", "instancename"];

/** Undefined unless the whole text has exactly one reading. */
export function connectionIn(text: string): Connection | undefined {
  if (text.length > maxLength || /\p{Cc}|[^\S ]/u.test(text)) return undefined;
  const forms = [urlPairs, sqlServerPairs, goPairs, keywordPairs, dotNetPairs];
  const readings = forms.flatMap((form) => connectionOf(form(text)) ?? []);
  return readings.length === 1 ? readings[0] : undefined;
}

function connectionOf(pairs: readonly Pair[]): Connection | undefined {
  const parts = new Map<string, Span>();
  for (const [written, span] of pairs) {
    const word = written.toLowerCase().replace(/[ _-]/g, "");
    const key = synonyms.get(word) ?? word;
    if (span === undefined || parts.has(key) || redirections.includes(key)) return undefined;
    parts.set(key, span);
  }
  const endpoints = endpointsIn(parts.get("host")?.value ?? "", parts.get("port")?.value);
  if (endpoints === undefined) return undefined;
  const scheme = parts.get("scheme")?.value.toLowerCase();
  const [user, password] = [parts.get("user"), parts.get("password")];
  return { scheme, endpoints, database: parts.get("database")?.value, user, password, parts };
}

/** `HOST`, `HOST:PORT`, a list of those, or SQL Server's `tcp:HOST,PORT`. */
export function endpointsIn(hosts: string, port: string | undefined): Endpoint[] | undefined {
  const endpoints: Endpoint[] = [];
  for (const each of hosts.replace(/^(?:tcp:)?([\w.-]+),(?=\d+$)/, "$1:").split(",")) {
    const [, bracketed, host = bracketed, own = port] =
      /^(?:\[([\da-f:.]+)\]|([\w.-]+))(?::(\d+))?$/.exec(each.toLowerCase()) ?? [];
    const isPort = own === undefined || (/^[1-9]\d{0,4}$/.test(own) && own === (port ?? own));
    if (host === undefined || !isPort) return undefined;
    endpoints.push({ host, port: own === undefined ? undefined : Number(own) });
  }
  return endpoints;
}

const url =
  /^(?:jdbc:|r2dbc:)?(?<scheme>[a-z][a-z\d+.-]*):\/\/(?:(?<user>[^\s:@/?#]*)(?::(?<password>[^\s@/?#]*))?@)?(?<host>[^@/?#]+)(?:\/(?<database>[^\s@/?#;%+]+)?)?(?:\?|$)/di;
const parameter = /(?<key>[\w.-]+)=(?<bare>[^&#]*)(?:&|$)/dy;

function urlPairs(text: string): readonly Pair[] {
  const head = url.exec(text);
  if (head === null) return malformed;
  const query = pairsFrom(text, head[0].length, parameter);
  // MariaDB's JDBC driver decodes nothing.
  if (/^jdbc:mariadb:/i.test(text)) return [...groupsOf(head), ...query];
  // In a query, libpq keeps a plus sign, and other drivers make a space of it.
  const isAmbiguous = ([key, span]: Pair): boolean =>
    /^(?:user|password)/i.test(key) && span?.value.includes("+") === true;
  if (query.some(isAmbiguous)) return malformed;
  return [
    ...groupsOf(head).map((pair) => decoded(pair, "user")),
    ...query.map((pair) => decoded(pair, "query")),
  ];
}

function decoded([key, span]: Pair, urlPart: Span["urlPart"]): Pair {
  try {
    return [key, span && { ...span, urlPart, value: decodeURIComponent(span.value) }];
  } catch {
    return [key, undefined];
  }
}

const property =
  / *(?<key>[a-z][\w ]{0,60})=(?:\{(?<braced>[^{}]*)\}|(?<bare>(?![ "'])[^;{}]*(?<! )))(?:;|$)/diy;

/** As JDBC and Prisma write it. */
function sqlServerPairs(text: string): readonly Pair[] {
  const head = /^(?:jdbc:)?(?<scheme>sqlserver):\/\/(?<host>[^;]+);/di.exec(text);
  return head ? [...groupsOf(head), ...pairsFrom(text, head[0].length, property)] : malformed;
}

const goDsn =
  /^(?<user>[^\s:@/]+)(?::(?!\/\/)(?<password>.*))?@tcp\((?<host>[^()@]+)\)\/(?<database>[\w$.-]+)?(?:\?(?=[^/]*$)|$)/d;

/** The data source name of Go's MySQL driver. */
function goPairs(text: string): readonly Pair[] {
  const head = goDsn.exec(text);
  if (head === null) return malformed;
  const scheme: Pair = ["scheme", { start: 0, end: 0, value: "mysql" }];
  return [scheme, ...groupsOf(head), ...pairsFrom(text, head[0].length, parameter)];
}

const keyword =
  / *(?<key>[a-z_]+|TimeZone) *= *(?:'(?<quoted>(?:[^'\\]|\\.)*)'|(?<bare>(?!')(?:[^ \\]|\\\S)+))(?: +|$)/dy;

/** libpq's `host=HOST user=USER`. */
function keywordPairs(text: string): readonly Pair[] {
  const pairs = pairsFrom(text, 0, keyword).map(([key, span]): Pair => [
    key,
    span && { ...span, value: span.value.replace(/\\(.)/g, "$1") },
  ]);
  return [["scheme", { start: 0, end: 0, value: "postgres" }], ...pairs];
}

const setting =
  / *(?<key>[a-z][\w ]{0,60})= *(?! )(?:"(?<double>(?:[^"]|"")*)"|'(?<single>(?:[^']|'')*)'|(?<bare>(?!["'{=])[^;]*(?<! ))) *(?:; *|$)/diy;

/** ADO.NET's `Server=HOST;User ID=USER`, or ODBC's, which names a driver and quotes with braces. */
function dotNetPairs(text: string): readonly Pair[] {
  if (/^driver=/i.test(text)) return pairsFrom(text, 0, property);
  return pairsFrom(text, 0, setting).map(([key, span]) => {
    const quote = text.charAt((span?.start ?? 0) - 1);
    if (span === undefined || !`"'`.includes(quote)) return [key, span];
    return [key, { ...span, value: span.value.replaceAll(quote + quote, quote) }];
  });
}

/** `form` matches a key and then one value. It must match again and again, up to the text's end. */
function pairsFrom(text: string, start: number, form: RegExp): readonly Pair[] {
  const pairs: Pair[] = [];
  form.lastIndex = start;
  while (form.lastIndex < text.length) {
    const match = form.exec(text);
    if (match === null) return malformed;
    pairs.push([match.groups?.["key"] ?? "", groupsOf(match)[1]?.[1]]);
  }
  return pairs;
}

/** The named groups that took part in the match. */
function groupsOf({ indices, input }: RegExpExecArray): Pair[] {
  return Object.entries<[number, number] | undefined>(indices?.groups ?? {}).flatMap(([key, at]) =>
    at ? [[key, { start: at[0], end: at[1], value: input.slice(...at) }] as const] : [],
  );
}
