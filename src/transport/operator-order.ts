// A line from a node's operator as an order, checked field by field: the socket is the operator's
// own, and a slip of the hand is answered with a sentence like anybody else's.
import { z } from "zod";
import type { NodeOrder } from "../contract/local/node-order.ts";
import { shareLimits } from "../crypto/key-shares.ts";

const secretText = z.string().min(1).max(4_096);
const absolutePath = z.string().startsWith("/").max(4_096);
const kind = <Kind extends string>(name: Kind): z.ZodLiteral<Kind> => z.literal(name);

const keyProof = z.discriminatedUnion("kind", [
  z.strictObject({ kind: kind("own_source") }),
  z.strictObject({ kind: kind("passphrase"), passphrase: secretText }),
  z.strictObject({ kind: kind("share"), share: secretText }),
  z.strictObject({ kind: kind("key_file"), file: absolutePath }),
]);

const shares = z
  .strictObject({
    kind: kind("shares"),
    count: z.int().min(shareLimits.threshold).max(shareLimits.count),
    threshold: z.int().min(shareLimits.threshold),
  })
  .refine(({ count, threshold }) => threshold <= count);

const nextSeal = z.discriminatedUnion("kind", [
  z.strictObject({ kind: kind("passphrase"), passphrase: secretText.min(12) }),
  shares,
  z.strictObject({ kind: kind("key_file"), file: absolutePath }),
  z.strictObject({ kind: kind("command") }),
]);

const nodeOrder = z.discriminatedUnion("kind", [
  z.strictObject({ kind: kind("status") }),
  z.strictObject({ kind: kind("lock") }),
  z.strictObject({ kind: kind("unlock"), proof: keyProof }),
  z.strictObject({
    kind: kind("prepare_seal"),
    proofs: z.array(keyProof).max(shareLimits.count),
    next: nextSeal,
  }),
  z.strictObject({ kind: kind("confirm_seal"), sealId: z.string().max(64) }),
]);

/** Nothing when it is no order. What is wrong with it is not told: it may hold a passphrase. */
export function parseOrder(line: string): NodeOrder | undefined {
  let value: unknown;
  try {
    value = JSON.parse(line);
  } catch {
    return undefined;
  }
  return nodeOrder.safeParse(value).data;
}
