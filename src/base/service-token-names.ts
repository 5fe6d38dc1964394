// A service token is a user with a generated name: this prefix, and a digest in hexadecimal.

export const serviceTokenPrefix = "service-token-";
export const serviceTokenDigestLength = 24;

const pattern = new RegExp(
  `(?:^|:)user/${serviceTokenPrefix}[\\da-f]{${serviceTokenDigestLength}}$`,
);

/** `principal` is an ARN, or a name such as `user/ann`. */
export function isServiceTokenUser(principal: string): boolean {
  return pattern.test(principal);
}
