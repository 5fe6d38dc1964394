// What a proposal does to one secret: each variable before and after, and the server's notes.
import Alert from "@cloudscape-design/components/alert";
import Badge from "@cloudscape-design/components/badge";
import type { ReactNode } from "react";
import {
  reviewedRows,
  visibleValue,
  type ReviewedRow,
} from "../../contract/environment/reviewed.ts";
import type { ReviewedChange } from "../../generated/public-contract.ts";
import { Secondary } from "../ui/text.tsx";
import "./difference.css";

interface Props {
  readonly folder: string;
  readonly change: ReviewedChange;
}

export function Difference({ folder, change }: Props): ReactNode {
  return (
    <section className="difference wrap" aria-label={change.name}>
      {reviewedRows(folder, change).map((row) => (
        <Variable key={row.name + String(row.origin)} {...row} />
      ))}
      {change.isWithheld && <Secondary>You may not read its values.</Secondary>}
      {change.notes.length > 0 && (
        <Alert type="warning">
          {change.notes.map(({ text }) => (
            <div key={text}>{text}</div>
          ))}
        </Alert>
      )}
    </section>
  );
}

function Variable({ name, origin, action, before, after }: ReviewedRow): ReactNode {
  const [was, now] = [before, after].map((each) => (each === undefined ? "" : visibleValue(each)));
  return (
    <div>
      <div className="row">
        <b className="mono" translate="no">
          {name}
        </b>
        <Badge color={action === "delete" ? "red" : "grey"}>{action}</Badge>
        {origin !== undefined && <Secondary>in {visibleValue(origin)}</Secondary>}
      </div>
      {was && <div className="side removed">Before {marked(was, now)}</div>}
      {now && <div className="side added">After {marked(now, was)}</div>}
    </div>
  );
}

/** Marks from the first to the last character that differs. */
function marked(text: string, other = ""): ReactNode {
  const shorter = Math.min(text.length, other.length);
  let [head, tail] = [0, 0];
  while (head < shorter && text[head] === other[head]) head += 1;
  while (head + tail < shorter && text.at(-1 - tail) === other.at(-1 - tail)) tail += 1;
  const middle = text.slice(head, text.length - tail);
  return (
    <span className="mono value" translate="no">
      {text.slice(0, head)}
      {other === "" ? middle : <mark>{middle}</mark>}
      {text.slice(text.length - tail)}
    </span>
  );
}
