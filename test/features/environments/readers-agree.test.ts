import { compareReaders } from "./oracle/protection/readers.ts";

describe("the readers of a random environment", () => {
  // These seeds have callers who fall back on the plain folder, with and without a full listing.
  for (const seed of [17, 69, 104]) {
    it(`are the same for who-can, the guard and the real read (seed ${seed})`, async () => {
      await compareReaders(seed);
    });
  }
});
