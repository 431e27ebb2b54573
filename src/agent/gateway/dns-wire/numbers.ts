/** Outcomes of a question (RFC 1035, 4.1.1; RFC 6891, 9). */
export const dnsCodes = {
  NOERROR: 0,
  FORMERR: 1,
  SERVFAIL: 2,
  NXDOMAIN: 3,
  NOTIMP: 4,
  REFUSED: 5,
  /** Its upper part stands in the OPT record. */
  BADVERS: 16,
} as const;

/** Types of records, and of questions. */
export const dnsTypes = {
  A: 1,
  NS: 2,
  SOA: 6,
  HINFO: 13,
  AAAA: 28,
  SRV: 33,
  OPT: 41,
  IXFR: 251,
  AXFR: 252,
  ANY: 255,
} as const;

/** The classes that are answered: IN, and any. */
export const dnsClasses = { IN: 1, ANY: 255 } as const;
