/** The IDs of the versions that rotation set-up writes to variables begin with this. */
export const setupVersionPrefix = "rotation-setup-";
