/** Response codes (RFC 1035, 4.1.1; RFC 6891, 9). */
export const dnsCodes = {
  NOERROR: 0,
  FORMERR: 1,
  SERVFAIL: 2,
  NXDOMAIN: 3,
  NOTIMP: 4,
  REFUSED: 5,
  /** The upper bits are stored in the OPT record. */
  BADVERS: 16,
} as const;

/** Record and query types. */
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

/** The supported query classes. */
export const dnsClasses = { IN: 1, ANY: 255 } as const;
