// What a pure function made of a text that comes again and again, such as a header or a principal.
import { LruCache } from "./lru-cache.ts";

const rememberedTexts = 1_000;

/** The same function; what it throws is not remembered. The caller bounds how long a text is. */
export function remembering<Made>(make: (text: string) => Made): (text: string) => Made {
  const known = new LruCache<string, { readonly made: Made }>(rememberedTexts);
  return (text) => {
    const found = known.get(text);
    if (found !== undefined) return found.made;
    const made = make(text);
    known.set(text, { made });
    return made;
  };
}
