// The ticket with which a region gets to know another: whom to call, whom to trust, and what to
// say. One line of text, so that a person can carry it.
import { z } from "zod";

const prefix = "hfr_";

const ticketSchema = z.strictObject({
  region: z.string(),
  clusterId: z.string(),
  authority: z.string(),
  addresses: z.array(z.string()).min(1),
  token: z.string(),
});

export type RegionTicketContent = z.infer<typeof ticketSchema>;

export function ticketText(ticket: RegionTicketContent): string {
  return `${prefix}${Buffer.from(JSON.stringify(ticket)).toString("base64url")}`;
}

/** Nothing, when it is none. */
export function ticketFrom(text: string): RegionTicketContent | undefined {
  if (!text.startsWith(prefix)) return undefined;
  try {
    const content: unknown = JSON.parse(
      Buffer.from(text.slice(prefix.length), "base64url").toString("utf8"),
    );
    return ticketSchema.parse(content);
  } catch {
    // The parser's own message quotes the text, which lets somebody in.
    return undefined;
  }
}
