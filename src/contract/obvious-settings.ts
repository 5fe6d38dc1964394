// Which variables are obviously settings. A wrong "yes" would leave a credential out of masking,
// scans and offboarding, so both the name and the value must look harmless.

const credentialName =
  /SECRET|PASS|TOKEN|KEY|CRED|PRIVATE|SALT|PEPPER|SIGN(?:ING|ATURE)|CERT|HOOK|DSN|LICEN[CS]E|HASH|(?:^|_)(?:PWD?|PSK|PIN|CV[CV]|OTP|AUTH|CODE|SEED|JWT|PAT|SK|COOKIE|SESSION)(?:_?\d*)$/i;

/** Under such a name, any plain words are a setting. */
const settingName =
  /(?:^|_)(?:ENV|ENVIRONMENT|LEVEL|MODE|HOSTS?|HOSTNAME|DOMAINS?|REGION|ZONE|TZ|TIMEZONE|LOCALE|LANG|LANGUAGE|DRIVER|PROVIDER|FORMAT|BUCKET|QUEUE|DIR|NAME|TITLE|FROM|EMAIL|ADDRESS|MODEL|VERSION|DB|DATABASE|CONNECTION|ROOT|PATH|STORE|CHANNEL|MAILER|DISK|SCHEME|PROTOCOL|PREFIX|MODULE)$/i;

const commonValue =
  /^(?:true|false|yes|no|on|off|enabled|disabled|dev|development|prod|production|staging|test|local|trace|debug|info|warn(?:ing)?|error|localhost|\d{1,3}(?:\.\d{1,3}){3}|\d{1,5}(?:\.\d{1,3})?|\d{1,6}(?:ms|[smhd]|[kmg]i?b)|#[\da-f]{6})$/i;

/** Without a user or a query. */
const url = /^[a-z][a-z\d+]*:\/\/[\w.-]+(?::\d+)?(?<path>\/[\w./-]*)?$/i;

/** A JSON object of switches and small numbers. */
const flags = /^\{(?:\s*"[A-Za-z_.-]{1,40}"\s*:\s*(?:true|false|\d{1,5})\s*[,}])+$/;

/** What a reference inserts is judged by its own mark. */
export function looksLikeSetting(name: string, text: string): boolean {
  if (text.length > 1_024 || credentialName.test(name)) return false;
  const value = text.replace(/\{\{holdfast:[\w./#-]+\}\}/g, "0");
  if (commonValue.test(value) || flags.test(value)) return true;
  const address = url.exec(value);
  if (address !== null) return isPlainWords(address.groups?.["path"] ?? "") && !hasToken(value);
  return value !== "" && settingName.test(name) && isPlainWords(value);
}

export function suggestsCredential(name: string): boolean {
  return credentialName.test(name) || /^sig$/i.test(name);
}

/** Whether a word of a longer text is a credential by its look, and no name, path or version. */
export function looksGenerated(word: string): boolean {
  if (word.length < 12 || /^[a-z\d.-]+\.[a-z]{2,12}$/.test(word)) return false;
  const isMixed = (run: string): boolean => /\d[a-z]|[a-z]\d{5}/i.test(run) && /[a-z]/i.test(run);
  return word
    .split(/[^a-z\d]/i)
    .some((run) => run.length >= 20 || (run.length >= 8 && isMixed(run)));
}

/** Such as `eu-west-1`, `/api/v2` or `Acme Shop`, but nothing that looks generated. */
function isPlainWords(text: string): boolean {
  const word = /^(?:\p{Lu}?\p{Ll}{0,14}|[A-Z]{2,4})\d{0,3}$/u;
  return text.split(/[ ,./<>@_-]/).every((each) => word.test(each));
}

/** Some services put the credential into the host's name. */
function hasToken(text: string): boolean {
  return /[a-z\d]{20}/i.test(text);
}
