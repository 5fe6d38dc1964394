// Which variables are obviously settings. A wrong "yes" would leave a credential out of masking,
// scans and offboarding, so both the name and the value must look harmless.

const credentialName =
  /SECRET|PASS|TOKEN|KEY|CRED|PRIVATE|SALT|PEPPER|SIGN(?:ING|ATURE)|CERT|HOOK|DSN|LICEN[CS]E|HASH|(?:^|_)(?:PWD?|PSK|PIN|OTP|AUTH|CODE|SEED|JWT|PAT|SK|COOKIE|SESSION)(?:_?\d*)$/i;

/** Under such a name, any plain words are a setting. */
const settingName =
  /(?:^|_)(?:ENV|ENVIRONMENT|LEVEL|MODE|HOST|HOSTNAME|DOMAIN|REGION|ZONE|TZ|TIMEZONE|LOCALE|LANG|LANGUAGE|DRIVER|PROVIDER|FORMAT|BUCKET|QUEUE|DIR|NAME|TITLE|FROM|EMAIL|ADDRESS|MODEL|VERSION|DB|DATABASE)$/i;

const commonValue =
  /^(?:true|false|yes|no|on|off|enabled|disabled|dev|development|prod|production|staging|test|local|trace|debug|info|warn(?:ing)?|error|localhost|127\.0\.0\.1|0\.0\.0\.0|\d{1,5}(?:\.\d{1,3})?|\d{1,6}(?:ms|[smhd]|[kmg]i?b))$/i;

/** Without a user or a query. */
const url = /^[a-z][a-z\d+]*:\/\/[\w.-]+(?::\d+)?(?<path>\/[\w./-]*)?$/i;

export function looksLikeSetting(name: string, value: string): boolean {
  if (value.length > 256 || credentialName.test(name)) return false;
  if (commonValue.test(value)) return true;
  const address = url.exec(value);
  if (address !== null) return isPlainWords(address.groups?.["path"] ?? "") && !hasToken(value);
  return value !== "" && settingName.test(name) && isPlainWords(value);
}

/** Such as `eu-west-1`, `/api/v2` or `Acme Shop`, but nothing that looks generated. */
function isPlainWords(text: string): boolean {
  return text
    .split(/[ ./@_-]/)
    .every((word) => /^(?:[A-Z]?[a-z]{0,14}|[A-Z]{2,4})\d{0,3}$/.test(word));
}

/** Some services put the credential into the host's name. */
function hasToken(text: string): boolean {
  return /[a-z\d]{20}/i.test(text);
}
