// The part of a node's configuration that says where it gets the key that opens the region's keys.
import { z } from "zod";
import { wholeNumber } from "./limits-section.ts";

const filePath = z.string().min(1, { error: "must not be empty" });

const kinds = { error: "must be one of key_file, command, by_hand" };

const source = z.discriminatedUnion(
  "kind",
  [
    z.strictObject({
      kind: z.literal("key_file").describe("Read the key from a file."),
      file: filePath.describe("A file of 32 bytes, readable only by the user of the node."),
    }),
    z.strictObject({
      kind: z
        .literal("command")
        .describe("Call a key program, such as a client of a KMS or an HSM."),
      program: z
        .tuple([filePath], z.string())
        .describe("The program and its arguments; `wrap` or `unwrap` is appended."),
      timeoutMs: wholeNumber({ from: 100, to: 120_000 })
        .default(15_000)
        .describe("How long the program may take."),
    }),
    z.strictObject({
      kind: z
        .literal("by_hand")
        .describe(
          "Wait for `holdfast unseal` with a passphrase or Shamir shares after each start.",
        ),
    }),
  ],
  kinds,
);

/** Tried in their order. */
export const unsealSection = z.array(source).min(1, { error: "must name at least one source" });

export type UnsealSection = z.infer<typeof unsealSection>;
