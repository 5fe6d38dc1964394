/** Returns a function that calls `make` the first time, and returns that result from then on. */
export function once<Result extends object | string>(make: () => Result): () => Result {
  let result: Result | undefined;
  return () => (result ??= make());
}
