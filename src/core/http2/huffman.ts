// Decodes HPACK's Huffman code (RFC 7541 5.2 and Appendix B), four bits at a time.

/**
 * The characters by code length in bits. The code is canonical, so this determines it: codes count
 * up, shorter ones first, and in character order within a length.
 */
const charactersByBits: readonly (readonly [bits: number, characters: string])[] = [
  [5, "012aceiost"],
  [6, " %-./3456789=A_bdfghlmnpru"],
  [7, ":BCDEFGHIJKLMNOPQRSTUVWYjkqvwxyz"],
  [8, "&*,;XZ"],
  [10, '!"()?'],
  [11, "'+|"],
  [12, "#>"],
  [13, "\x00$@[]~"],
  [14, "^}"],
  [15, "<`{"],
  [19, "\\\xc3\xd0"],
  [20, "\x80\x82\x83\xa2\xb8\xc2\xe0\xe2"],
  [21, "\x99\xa1\xa7\xac\xb0\xb1\xb3\xd1\xd8\xd9\xe3\xe5\xe6"],
  [
    22,
    "\x81\x84\x85\x86\x88\x92\x9a\x9c\xa0\xa3\xa4\xa9\xaa\xad\xb2\xb5\xb9\xba\xbb\xbd\xbe" +
      "\xc4\xc6\xe4\xe8\xe9",
  ],
  [
    23,
    "\x01\x87\x89\x8a\x8b\x8c\x8d\x8f\x93\x95\x96\x97\x98\x9b\x9d\x9e\xa5\xa6\xa8\xae\xaf" +
      "\xb4\xb6\xb7\xbc\xbf\xc5\xe7\xef",
  ],
  [24, "\x09\x8e\x90\x91\x94\x9f\xab\xce\xd7\xe1\xec\xed"],
  [25, "\xc7\xcf\xea\xeb"],
  [26, "\xc0\xc1\xc8\xc9\xca\xcd\xd2\xd5\xda\xdb\xee\xf0\xf2\xf3\xff"],
  [27, "\xcb\xcc\xd3\xd4\xd6\xdd\xde\xdf\xf1\xf4\xf5\xf6\xf7\xf8\xfa\xfb\xfc\xfd\xfe"],
  [
    28,
    "\x02\x03\x04\x05\x06\x07\x08\x0b\x0c\x0e\x0f\x10\x11\x12\x13\x14\x15\x17\x18\x19\x1a" +
      "\x1b\x1c\x1d\x1e\x1f\x7f\xdc\xf9",
  ],
  [30, "\x0a\x0d\x16\u0100"],
];

/** The EOS symbol, which has a code but must not appear in a string. */
const endOfText = 256;
const innerNodes = 256;

/** The code tree. Each node has two slots, holding a node index or a character's complement. */
function treeOf(): Int16Array {
  const tree = new Int16Array(2 * innerNodes);
  let nodes = 1;
  let code = 0;
  let bitsBefore = 0;
  for (const [bits, characters] of charactersByBits) {
    code <<= bits - bitsBefore;
    bitsBefore = bits;
    for (const character of characters) {
      add(character.charCodeAt(0), bits);
      code += 1;
    }
  }
  return tree;

  function add(character: number, bits: number): void {
    let node = 0;
    for (let bit = bits - 1; bit > 0; bit -= 1) {
      const place = 2 * node + ((code >> bit) & 1);
      if (tree[place] === 0) tree[place] = nodes++;
      node = tree[place] ?? 0;
    }
    tree[2 * node + (code & 1)] = ~character;
  }
}

/** By node and 4 input bits: the next node (low byte), and above it any decoded character + 1. */
function stepsOf(tree: Int16Array): Int32Array {
  return Int32Array.from({ length: innerNodes * 16 }, (_, place) => {
    let node = place >> 4;
    let ended = 0;
    for (let bit = 3; bit >= 0; bit -= 1) {
      const next = tree[2 * node + ((place >> bit) & 1)] ?? 0;
      if (~next === endOfText) return -1;
      if (next < 0) ended = ~next + 1;
      node = Math.max(next, 0);
    }
    return node | (ended << 8);
  });
}

/** The nodes at which a string may end: after up to seven padding bits of EOS, which are all 1. */
function endsOf(tree: Int16Array): ReadonlySet<number> {
  const ends = [0];
  while (ends.length < 8) ends.push(tree[2 * (ends.at(-1) ?? 0) + 1] ?? 0);
  return new Set(ends);
}

const tree = treeOf();
const steps = stepsOf(tree);
const ends = endsOf(tree);

/** Undefined if the bytes are not a valid Huffman encoding. */
export function huffmanText(bytes: Buffer): string | undefined {
  // The shortest code has five bits.
  const text = Buffer.allocUnsafe(Math.ceil((bytes.length * 8) / 5));
  let length = 0;
  let node = 0;
  for (let half = 0; half < 2 * bytes.length; half += 1) {
    const byte = bytes[half >> 1] ?? 0;
    const step = steps[(node << 4) | (half % 2 === 0 ? byte >> 4 : byte & 15)] ?? -1;
    if (step < 0) return undefined;
    node = step & 0xff;
    if (step > 0xff) text[length++] = (step >> 8) - 1;
  }
  return ends.has(node) ? text.toString("latin1", 0, length) : undefined;
}
