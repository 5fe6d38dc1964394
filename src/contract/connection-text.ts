// Reads URLs and connection strings as database drivers do, which accept more than `URL` does.

export interface Address {
  /** In lower case, without `jdbc:`. Empty in the form that Go's MySQL driver takes. */
  readonly scheme: string;
  readonly user: string | undefined;
  readonly password: string | undefined;
  /** With its port. There may be several, separated by commas. */
  readonly host: string;
  readonly path: string;
  readonly query: string;
}

const scheme = String.raw`(?:jdbc:)?(?<scheme>[a-z][a-z\d+.-]{0,30}):\/\/`;
const place = String.raw`(?<host>[^/?#@]*)(?<path>[^?#]*)(?:\?(?<query>[^#]*))?`;

/** The second is for a password with an unescaped / or ?, which cannot be taken for a port. */
const forms = [
  `${scheme}(?<user>[^:@/?#]*)(?::(?<password>[^/?#]*))?@${place}`,
  String.raw`${scheme}(?<user>[^:@/?#[]*):(?!\d*(?:[/?#;,]|$))(?<password>.*)@${place}`,
  `${scheme}${place}`,
  String.raw`^(?<user>[\w.-]+):(?<password>.*)@tcp\((?<host>[^)]*)\)(?<path>[^?]*)(?:\?(?<query>.*))?`,
].map((form) => new RegExp(form, "i"));

const maxLength = 8_192;

/** The first URL in a word. */
export function addressIn(word: string): Address | undefined {
  if (word.length > maxLength || !/:\/\/|@tcp\(/.test(word)) return undefined;
  const found = forms.map((form) => form.exec(word)?.groups).find(Boolean);
  if (found === undefined) return undefined;
  const { scheme: name = "", user, password, host = "", path = "", query = "" } = found;
  const decode = name === "" ? String : decoded;
  return {
    scheme: name.toLowerCase(),
    user: user && decode(user),
    password: password ? decode(password) : undefined,
    host,
    path: decode(path),
    query,
  };
}

const name = String.raw`([A-Za-z][\w.-]{0,40}(?: [A-Za-z]{1,20})?) ?= ?`;
const quoted = String.raw`"([^"]*)"|'([^']*)'|\{([^{}]*)\}`;
const separators = {
  semicolons: new RegExp(String.raw`(?:^|;) ?${name}(?:${quoted}|([^;]*))`, "g"),
  query: /[?&]([\w.-]{1,60})=()()()([^&#\s"']*)/g,
  spaces: new RegExp(String.raw`(?:^|\s)-{0,2}([A-Za-z][\w.-]{0,40})=(?:${quoted}|(\S*))`, "g"),
};

/** The pairs of a URL's query, of `Server=db;Password=x`, or of `host=db password=x`. */
export function parametersIn(text: string): (readonly [name: string, value: string])[] {
  if (!text.includes("=")) return [];
  const isQuery = /:\/\/[^\s?]{0,2048}\?/.test(text);
  const other = /; ?[A-Za-z][\w .-]{0,60}=|;$/.test(text) ? "semicolons" : "spaces";
  return Array.from(
    text.matchAll(separators[isQuery ? "query" : other]),
    ([, key = "", ...values]) => [key, (isQuery ? decoded : String)(values.join(""))] as const,
  );
}

function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    // Drivers leave a percent sign that begins no escape.
    return text;
  }
}
