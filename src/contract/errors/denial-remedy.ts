// The message of a denial is AWS's, which is long and says last what to do. People see that first.

export interface SplitDenial {
  readonly remedy: string;
  /** The message without the remedy. */
  readonly details: string;
}

const requestable = /\. (You may request access: .*)$/s;
const permission = / is not authorized to perform: (\S+)(?: on resource: (\S+))?/;

/** Undefined for an error whose message begins with what matters. */
export function splitDenial(code: string, message: string): SplitDenial | undefined {
  if (code === "kms_access_denied") {
    return {
      remedy: "Ask an administrator to let you use the secret's KMS key.",
      details: message,
    };
  }
  if (code === "beyond_boundary") {
    return { remedy: "Ask an administrator without a boundary to do this.", details: message };
  }
  if (code !== "access_denied") return undefined;
  const [, request] = requestable.exec(message) ?? [];
  if (request !== undefined) return { remedy: request, details: message.replace(requestable, ".") };
  const [, action = "access", resource] = permission.exec(message) ?? [];
  // That action would reveal every name, and a grant includes a list of its own folder.
  if (action === "secretsmanager:ListSecrets") {
    return { remedy: "Ask an administrator for a grant on the folder.", details: message };
  }
  const on =
    resource === undefined
      ? ""
      : ` on ${resource.replace(/^arn:(?:[^:]*:){4}(?:secret:)?/, "") || "*"}`;
  return { remedy: `Ask an administrator for ${action}${on}.`, details: message };
}
