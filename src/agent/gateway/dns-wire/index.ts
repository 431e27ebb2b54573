// The DNS wire format (RFC 1035, with EDNS from RFC 6891), as far as an authoritative server needs
// it.
//
// `readQuery` parses an untrusted query without throwing, the `*Record` functions encode resource
// records, and `writeAnswer` assembles the response within the client's size limit.
export type { DnsAnswer, DnsTransport } from './answer.ts';
export { emptyAnswer, joinRecords, recordCapacity, writeAnswer } from './answer.ts';
export { dnsClasses, dnsCodes, dnsTypes } from './numbers.ts';
export type { DnsQuery } from './query.ts';
export { readQuery } from './query.ts';
export {
  addressRecord,
  hostInfoRecord,
  nameServerRecord,
  serviceRecord,
  soaRecord,
} from './records.ts';
