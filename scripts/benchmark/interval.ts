// A confidence interval for the ratio of paired measurements.

export interface Interval {
  /** The geometric mean. */
  readonly ratio: number;
  readonly low: number;
  readonly high: number;
}

/**
 * Student's t interval of the logarithms, so that exchanging the two sides inverts the result.
 * The ratios must be independent. Fewer than two give an unbounded interval.
 */
export function ratioInterval(ratios: readonly number[], confidence: number): Interval {
  const logs = ratios.map(Math.log);
  const center = mean(logs);
  const degrees = logs.length - 1;
  const standardError = Math.sqrt(mean(logs.map((log) => (log - center) ** 2)) / degrees);
  const margin = degrees < 1 ? Infinity : criticalT(confidence, degrees) * standardError;
  return {
    ratio: Math.exp(center),
    low: Math.exp(center - margin),
    high: Math.exp(center + margin),
  };
}

export function mean(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length;
}

/**
 * The two-sided critical value. With t = sqrt(degrees) * tan(angle), the density of the angle is
 * proportional to cos(angle) ** (degrees - 1), which is summed here over a quarter circle.
 */
export function criticalT(confidence: number, degrees: number): number {
  const steps = 200_000;
  const angleAt = (step: number): number => ((step + 0.5) / steps) * (Math.PI / 2);
  let total = 0;
  const cumulative = Float64Array.from(
    { length: steps },
    (_, step) => (total += Math.cos(angleAt(step)) ** (degrees - 1)),
  );
  const step = cumulative.findIndex((sum) => sum >= confidence * total);
  return Math.sqrt(degrees) * Math.tan(angleAt(step));
}
