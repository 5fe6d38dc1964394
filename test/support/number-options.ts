// Parsers for the numeric options of the campaigns.
import { InvalidArgumentError } from "commander";

function parser(expected: string, isValid: (value: number) => boolean) {
  return (text: string): number => {
    const value = Number(text);
    if (/^[\d.]/.test(text) && isValid(value)) return value;
    throw new InvalidArgumentError(`Expected ${expected}.`);
  };
}

/** Unlike the command line's, it is not limited to nine digits: seeds can be longer. */
export const wholeNumber = parser("a whole number", Number.isSafeInteger);
export const anyNumber = parser("a number", Number.isFinite);
export const positiveNumber = parser("a number above zero", (value) => value > 0);
