// A service token is a user whose name begins with this prefix.

export const serviceTokenPrefix = "service-token-";

/** `holder` is a name such as `user/ann`. */
export function isServiceTokenUser(holder: string): boolean {
  return holder.startsWith(`user/${serviceTokenPrefix}`);
}
