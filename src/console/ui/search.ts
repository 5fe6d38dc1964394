// Search as you type: state that lives in the URL, and the filter for what was typed.
import { useEffect, useEffectEvent, useRef, useState } from "react";
import { NavigationType, useNavigationType, useSearchParams } from "react-router";

/** `value` once it has not changed for a moment. */
export function useDebounced<Value>(value: Value, delayMs = 50): Value {
  const [settled, setSettled] = useState(value);
  useEffect(() => {
    const timer = setTimeout(setSettled, delayMs, value);
    return () => {
      clearTimeout(timer);
    };
  }, [value, delayMs]);
  return settled;
}

/** A query parameter. Setting it replaces the history entry, and "" removes it. */
export function useParameter(name: string): [string, (value: string) => void] {
  const [parameters, setParameters] = useSearchParams();
  const set = (value: string): void => {
    const next = new URLSearchParams(location.search);
    if (value === "") next.delete(name);
    else next.set(name, value);
    setParameters(next, { replace: true });
  };
  return [parameters.get(name) ?? "", set];
}

/**
 * The state of a text field, which a query parameter follows once typing pauses. The router updates
 * asynchronously, so a field that showed the parameter itself would lose keystrokes.
 */
export function useTypedParameter(name: string): {
  readonly typed: string;
  readonly settled: string;
  readonly setTyped: (typed: string) => void;
} {
  const [parameter, setParameter] = useParameter(name);
  const [typed, setTyped] = useState(parameter);
  const settled = useDebounced(typed);
  const navigation = useNavigationType();
  const shown = useRef(parameter);
  const publish = useEffectEvent(() => {
    if (settled !== parameter) setParameter(settled);
  });
  useEffect(() => {
    publish();
  }, [settled]);
  useEffect(() => {
    // A link or the back button changed it.
    if (parameter !== shown.current && navigation !== NavigationType.Replace) setTyped(parameter);
    shown.current = parameter;
  }, [parameter, navigation]);
  return { typed, settled, setTyped };
}

/** Words in a secret's name, description or tags. A filter accepts only some characters. */
export function wordFilters(typed: string): { key: "all"; values: string[] }[] {
  const words = typed.match(/[a-z\d]+/gi);
  return words === null ? [] : [{ key: "all", values: [words.join(" ").slice(0, 512)] }];
}
