// Which variables are obviously settings. A wrong "yes" would leave a credential out of masking,
// scans and offboarding. So only numbers, switches, well-known words and addresses are settings,
// and other words are not, because they may be a passphrase.

const credentialName =
  /SECRET|PASS|TOKEN|KEY|CRED|PRIVATE|SALT|PEPPER|SIGN(?:ING|ATURE)|CERT|HOOK|DSN|LICEN[CS]E|HASH|(?:^|_)(?:PWD?|PIN)\d*(?:_|$)|(?:^|_)(?:PSK|CV[CV]|OTP|AUTH|CODE|SEED|JWT|PAT|SK|COOKIE|SESSION)(?:_?\d*)$/i;

/** Under such a name, even a small number may be the credential. */
const codeName =
  /PASS(?:WORD|WD|PHRASE|CODE)|(?<!BY)PASS\d*(?:_|$)|(?:^|_)(?:PWD?|PIN|PINCODE|CODE|OTP|CV[CV])\d*(?:_|$)/i;

/** Under such a name, plain words are the addresses of hosts or mailboxes. */
const addressName = /(?:^|_)(?:HOSTS?|HOSTNAME|DOMAINS?|FROM|EMAIL|ADDRESS)$/i;

/** Such a name describes a credential or a connection, as `tokenUrl` and `KeyName` do. */
const describingName =
  /(?:^|_)(?:NAME|USER|USERNAME|UID|HOST|SERVER|DATABASE|DBNAME|CATALOG|TYPE|MODE|METHOD|ALGORITHM|ALIAS|LENGTH|TTL|UR[IL]|ENDPOINT|ID)$/i;

const switchValue = /^(?:true|false|yes|no|on|off|null|[01]|[|>][+-]?)$/i;
const constant =
  /^(?:(?:cert_)?(?:none|optional|required?)|(?:en|dis)abled?|prefer(?:red)?|verify[-_](?:ca|full|identity)|system|bearer|basic|service_account|authorized_user)$/i;
const pathStart = /^(?:file:|classpath:|(?:~|\.{0,2})\/|[A-Z]:\\)/;
const fileEnding = /\.(?:pem|crt|cer|key|jks|p12|pfx|json)$/;

export const switchOrSmallNumber = /^(?:true|false|yes|no|on|off|enabled|disabled|\d{1,5})$/i;

/** A decimal, a version, an IP address, a duration, a size or a colour. */
const numeric = /^(?:v?\d{1,5}(?:\.\d{1,3}){1,3}|\d{1,6}(?:ms|[smhd]|[kmg]i?b)|#[\da-f]{6})$/i;

const wellKnownWords: ReadonlySet<string> = new Set(
  `dev development prod production stage staging preview sandbox test testing local localhost live
  trace debug verbose info notice warn warning error critical fatal silent strict lax none default auto
  http https tcp udp tls ssl smtp json text pretty console stdout stderr log stack file memory cookie
  database sync postgres postgresql pgsql mysql mariadb sqlite mongodb redis memcached s3 sqs ses
  utc utf-8 utf8`.split(/\s+/),
);

/** A cloud region such as `eu-west-1`, a time zone or a locale. */
const wellKnownPlace =
  /^(?:[a-z]{2,9}-(?:north|south|east|west|central){1,2}-?\d|(?:Africa|America|Asia|Australia|Europe|Pacific|Etc)\/[A-Za-z_]{3,16}|[a-z]{2}(?:[-_][A-Z]{2})?(?:\.UTF-8)?)$/;

/** The path of a URL such as `https://ntfy.sh/alerts` is its credential, so few are public. */
const publicPath =
  /^(?:\/(?:api|v?\d{1,2}|graphql|health|auth|oauth2?|login|logout|callback))*\/?$/;

/** Without a user or a query. */
const url = /^[a-z][a-z\d+]*:\/\/(?<host>[\w.-]+)(?::\d+)?(?<path>\/[\w./-]*)?$/i;

/** A JSON object of switches and small numbers. */
const flags = /^\{(?:\s*"[A-Za-z_.-]{1,40}"\s*:\s*(?:true|false|\d{1,5})\s*[,}])+$/;

/** What a reference inserts is judged by its own mark. */
export function looksLikeSetting(name: string, text: string): boolean {
  if (switchOrSmallNumber.test(text)) return !codeName.test(snakeCase(name));
  if (text.length > 1_024 || suggestsCredential(name)) return false;
  const value = text.replace(/\{\{holdfast:[\w./#-]+\}\}/g, "0");
  const forms = [switchOrSmallNumber, numeric, flags, wellKnownPlace];
  if (forms.some((form) => form.test(value))) return true;
  if (wellKnownWords.has(value.toLowerCase())) return true;
  if (url.test(value)) return isPlainUrl(value) && !hasPrivatePath(value);
  return value !== "" && !value.includes("/") && addressName.test(name) && isPlainWords(value);
}

/** In the URL of a database, the path only names that database. */
function hasPrivatePath(text: string): boolean {
  const { host, path = "" } = url.exec(text)?.groups ?? {};
  return /^(?:http|ws)/i.test(text) && host !== "localhost" && !publicPath.test(path);
}

export function suggestsCredential(name: string): boolean {
  return credentialName.test(name) || credentialName.test(snakeCase(name)) || /^sig$/i.test(name);
}

/** A path or a well-known constant. Under the name of a password, only a switch is one. */
export function isPathOrConstant(name: string, value: string): boolean {
  if (switchValue.test(value)) return true;
  if (/(?:PASS(?:WORD|WD|PHRASE)?|PWD?|SECRET)$|HOOK/i.test(name) || value.length > 1_024) {
    return false;
  }
  const isPath = pathStart.test(value) || fileEnding.test(value);
  const words = value.replace(pathStart, "").replaceAll("\\", "/");
  return constant.test(value) || (isPath && !value.includes("@") && isPlainWords(snakeCase(words)));
}

/** Whether a parameter or a field only says where, how or by whom a credential is used. */
export function isDescription(name: string, value: string): boolean {
  if (looksLikeSetting(name, value) || isPathOrConstant(name, value)) return true;
  if (!describingName.test(snakeCase(name)) || /HOOK|SESSION/i.test(name)) return false;
  if (!/^[\w.@-]{1,256}$/.test(value)) return isPlainUrl(value);
  return !suggestsCredential(name) || isPlainWords(snakeCase(value).toLowerCase());
}

/** Splits only at whole words, so that a generated value does not become plain words. */
function snakeCase(text: string): string {
  return text.replaceAll(
    /(?<=[a-z]{2})(?=[A-Z][a-z]{2}|(?:Id|ID|Pw|PWD?|PIN|UR[IL])$)|[ .-]/g,
    "_",
  );
}

/** Whether a word of a longer text is a credential by its look, and no name, path or version. */
export function looksGenerated(word: string): boolean {
  if (word.length < 12 || isHostName(word)) return false;
  if (/^[a-z]*(?:[A-Z][a-z]{2,14}){2,}$/.test(word)) return false;
  if (hasFormOfOwnPassword(word)) return true;
  const isMixed = (run: string): boolean => /\d[a-z]|[a-z]\d{5}/i.test(run) && /[a-z]/i.test(run);
  return word
    .split(/[^a-z\d]/i)
    .some((run) => run.length >= 20 || (run.length >= 8 && isMixed(run)));
}

/**
 * Rotations and leases generate passwords such as `K-p4Z.c9R_w2...`, whose punctuation may leave no
 * long run of letters and digits. They have two characters of each class, and often switch between
 * the classes. A name such as `Standard_D16ds_v5` has a word, or seldom switches.
 */
function hasFormOfOwnPassword(word: string): boolean {
  const count = (kind: RegExp): number => word.match(kind)?.length ?? 0;
  if (!/^[\w.-]+$/.test(word) || /[a-z]{5}/.test(word)) return false;
  const switches = count(/[a-z](?=[A-Z\d])|[A-Z](?=\d)|\d(?=[A-Za-z])/g);
  return (
    [/[A-Z]/g, /[a-z]/g, /\d/g].every((kind) => count(kind) >= 2) && switches * 6 > word.length
  );
}

export function isHostName(word: string): boolean {
  return /^[a-z\d.-]+\.[a-z]{2,12}$/.test(word);
}

/** Such as `eu-west-1`, `/api/v2` or `Acme Shop`, but nothing that looks generated. */
export function isPlainWords(text: string): boolean {
  const word = /^(?:\p{Lu}?\p{Ll}{0,14}|[A-Z]{2,4})\d{0,3}$/u;
  return text.split(/[ ,./<>@_-]/).every((each) => word.test(each));
}

/** Some services put the credential into the host's name. */
function isPlainUrl(text: string): boolean {
  const { host, path = "" } = url.exec(text)?.groups ?? {};
  const isName = (label: string): boolean =>
    label.length < 4 ||
    (/^[A-Z]?[a-z]{0,19}\d{0,4}$/.test(label) && !/[^aeiouy\d]{7}/i.test(label));
  return host !== undefined && host.split(/[._-]/).every(isName) && isPlainWords(path);
}
