/**
 * When a rotation set-up replaces a variable's password with a reference, the new version's ID
 * begins with this prefix. Offboarding can then tell that the write did not change the password.
 */
export const setupVersionPrefix = "rotation-setup-";
