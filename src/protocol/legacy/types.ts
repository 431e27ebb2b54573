/**
 * The messages of the legacy protocol: proto2 with a 4-byte big-endian length prefix. `null` means
 * that a field is absent, which differs from zero or empty.
 */

/** Client to node. */
export type DoozerRequest = {
  readonly tag: number | null;
  readonly verb: number | null;
  readonly path: string | null;
  /** A view of the frame. */
  readonly value: Uint8Array | null;
  readonly offset: number | null;
  /** Clamped to +-(2^53 - 1), which no real revision reaches. */
  readonly rev: number | null;
};

/** Node to client. */
export type DoozerResponse = {
  readonly tag: number | null;
  readonly flags: number | null;
  readonly rev: number | null;
  readonly path: string | null;
  readonly value: Uint8Array | null;
  readonly len: number | null;
  readonly errCode: number | null;
  readonly errDetail: string | null;
};

/** A request without fields, to use as a base for spreading. */
export const emptyDoozerRequest: DoozerRequest = {
  tag: null,
  verb: null,
  path: null,
  value: null,
  offset: null,
  rev: null,
};

/** A response without fields, to use as a base for spreading. */
export const emptyDoozerResponse: DoozerResponse = {
  tag: null,
  flags: null,
  rev: null,
  path: null,
  value: null,
  len: null,
  errCode: null,
  errDetail: null,
};

/** Verb numbers. Any other or missing number is an unknown verb. */
export const doozerVerbs = {
  GET: 1,
  SET: 2,
  DEL: 3,
  REV: 5,
  WAIT: 6,
  NOP: 7,
  WALK: 9,
  GETDIR: 14,
  STAT: 16,
  SELF: 20,
  ACCESS: 99,
} as const;

/** Error numbers. Only OTHER has an `err_detail`. */
export const doozerErrors = {
  TAG_IN_USE: 1,
  UNKNOWN_VERB: 2,
  READONLY: 3,
  TOO_LATE: 4,
  REV_MISMATCH: 5,
  BAD_PATH: 6,
  MISSING_ARG: 7,
  RANGE: 8,
  NOTDIR: 20,
  ISDIR: 21,
  NOENT: 22,
  OTHER: 127,
} as const;

export type DoozerVerb = keyof typeof doozerVerbs;
export type DoozerError = keyof typeof doozerErrors;

/** Flags of WAIT and WALK replies. A NOP's event has neither. */
export const doozerFlags = { set: 4, deleted: 8 } as const;
