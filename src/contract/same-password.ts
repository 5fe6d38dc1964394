/**
 * When a rotation set-up changes a rotated login but keeps its password, as when it drops a
 * pooler's address, the new version's ID begins with this prefix. Such a write keeps the due date
 * of the next rotation, whereas any other write counts as a rotation, as in AWS.
 *
 * The server takes the client's word for it, because a false claim can only make a rotation come
 * earlier than it would have.
 */
export const samePasswordPrefix = "same-password-";
