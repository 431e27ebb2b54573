export type { DnsAnswer } from './answer.ts';
export { bareAnswer, recordsOf, writeAnswer } from './answer.ts';
export { dnsClasses, dnsCodes, dnsTypes } from './numbers.ts';
export type { DnsQuery } from './query.ts';
export { readQuery } from './query.ts';
export {
  addressRecord,
  hostInfoRecord,
  nameServerRecord,
  serviceRecord,
  startRecord,
} from './records.ts';
