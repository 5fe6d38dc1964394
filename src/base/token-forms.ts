// The forms of Holdfast's own credentials, for everything that must recognize one in a text.

interface TokenForm {
  readonly kind: string;
  readonly prefix: string;
  /** For a scan. It is matched from the character before the token; its group is the public ID. */
  readonly found: RegExp;
  /**
   * Its secret part, for the audit log. None fits in the name of a principal or a version, which
   * could otherwise hide from the log: a form has a colon, or more than 64 characters.
   */
  readonly secretPart: RegExp;
}

export const tokenForms: readonly TokenForm[] = [
  {
    kind: "access token",
    prefix: "hft_",
    found: /^.hft_([\dA-Za-z]{22})_[\dA-Za-z]{43}/,
    secretPart: /(?<=hft_[\dA-Za-z]{22}_)\w{38,}/,
  },
  {
    kind: "session token",
    prefix: "hfs_",
    found: /^.hfs_(ASIA[A-Z2-7]{16})_[\w-]{40}_/,
    secretPart: /(?<=hfs_ASIA[A-Z2-7]{16}_)[\w-]{40,}/,
  },
  {
    kind: "sign-in token",
    prefix: "hfc_",
    found: /^[^\w-]hfc_[\w-]{60}/,
    secretPart: /(?<=hfc_)[\w-]{61,}/,
  },
  {
    kind: "console link",
    prefix: "hfl_",
    found: /^[^\w-]hfl_[\w-]{60}/,
    secretPart: /(?<=hfl_)[\w-]{61,}/,
  },
  {
    kind: "join token",
    prefix: "hfj_",
    found: /^[^\w-]hfj_[\w-]{43}[^\w-]/,
    secretPart: /(?<=hfj_)[\w-]{43}(?=@[\w.[-]*:)/,
  },
  {
    kind: "peering token",
    prefix: "hfr_",
    found: /^.hfr_eyJ[\w-]{60}/,
    secretPart: /(?<=hfr_)[\w-]{61,}/,
  },
  {
    kind: "key share",
    prefix: "hfshare-",
    found: /^.hfshare-[\w-]{64}/,
    secretPart: /(?<=hfshare-)[\w-]{61,}/,
  },
];
