// Shows the hazards of a change, and lets the user accept them on the page that makes the change.
import Alert from "@cloudscape-design/components/alert";
import Checkbox from "@cloudscape-design/components/checkbox";
import { useState, type ReactNode } from "react";
import { findQuestion, noConsent, type Consent } from "../../contract/consent.ts";
import type { Hazard } from "../../contract/hazards.ts";
import { TextField } from "../ui/fields.tsx";

export function HazardAlert(props: {
  readonly hazards: readonly Hazard[];
  readonly children?: ReactNode;
}): ReactNode {
  const messages = new Set(props.hazards.map(({ message }) => message));
  const remedies = new Set(props.hazards.map(({ remedy }) => remedy));
  return (
    <div role="alert">
      <Alert type="warning">
        <div className="bounded wrap" tabIndex={0}>
          {[...messages, ...remedies].map((each) => (
            <p key={each}>{each}</p>
          ))}
        </div>
        {props.children}
      </Alert>
    </div>
  );
}

/** A `Dialog` takes this as its `effect`. */
export interface ShownHazards {
  /** The hazards and the field in which the user accepts them, which belong beside the button. */
  readonly question: ReactNode;
  readonly isCleared: boolean;
  /** If this is true, the button that saves must not be the primary one. */
  readonly isHarmful: boolean;
  readonly consent: Consent;
}

/**
 * The user accepts the hazards by typing the name of a protected environment, and otherwise by
 * checking a box. An answer counts only for the hazards that were on screen when the user gave it.
 */
export function useHazards(hazards: readonly Hazard[]): ShownHazards {
  const key = JSON.stringify(hazards);
  const [last, setLast] = useState<{ key: string; typed?: string; isChecked?: boolean }>();
  const { typed = "", isChecked = false } = last?.key === key ? last : {};
  const asked = findQuestion(hazards, noConsent);
  if (!asked) return { question: false, isCleared: true, isHarmful: false, consent: noConsent };
  const { word, answer } = asked;
  const isCleared = word === undefined ? isChecked : typed === word;
  const question = (
    <HazardAlert hazards={hazards}>
      {word === undefined ? (
        <Checkbox
          checked={isChecked}
          onChange={({ detail }) => {
            setLast({ key, isChecked: detail.checked });
          }}
        >
          Go on anyway
        </Checkbox>
      ) : (
        <TextField
          label={`To override protection, type ${word}`}
          value={typed}
          onChange={(value) => {
            setLast({ key, typed: value });
          }}
        />
      )}
    </HazardAlert>
  );
  return { question, isCleared, isHarmful: true, consent: isCleared ? answer : noConsent };
}
