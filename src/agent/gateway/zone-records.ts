import { type Endpoint, parseIp } from '../../core/services/index.ts';
import { AnswerSet } from './answer-set.ts';
import {
  addressRecord,
  type DnsAnswer,
  type DnsQuery,
  dnsCodes,
  dnsTypes,
  emptyAnswer,
  hostInfoRecord,
  joinRecords,
  serviceRecord,
  soaRecord,
} from './dns-wire/index.ts';

type IpAndPort = { readonly ip: readonly number[]; readonly port: number };

/** The instances that a name stands for. */
type Selection = {
  readonly service: string;
  readonly endpoints: readonly Endpoint[];
  /** The label of a named port, or `null` for the port of the instance's address. */
  readonly portLabel: string | null;
  /** True for a name such as _web._tcp.service.DOMAIN, which has only SRV records. */
  readonly isRfc2782: boolean;
};

const positive: DnsAnswer = { ...emptyAnswer(dnsCodes.NOERROR), isAuthoritative: true };

/** Answers a query with the SRV or address records of the selected instances. */
export function endpointsAnswer(
  query: DnsQuery,
  domain: string,
  { endpoints, isRfc2782, portLabel, service }: Selection,
): AnswerSet {
  const targets = endpoints.flatMap(({ address, id, ports, weight }) => {
    const parsed = parseIpAndPort(address);
    const number = portLabel === null ? (parsed?.port ?? null) : findNamedPort(ports, portLabel);
    if (parsed === null || number === null) return [];
    return [{ ip: parsed.ip, port: number, target: `${id}.${service}.service.${domain}`, weight }];
  });
  const { name, type } = query;
  if (type === dnsTypes.SRV && targets.length > 0) {
    const weights = targets.map(({ weight }) => weight);
    const scale = isRfc2782 ? weightScale(weights) : 1;
    const records = targets.map((each) =>
      serviceRecord(query, name, { ...each, weight: each.weight * scale }),
    );
    const additional = targets.map(({ ip, target }) => addressRecord(query, target, ip));
    return new AnswerSet(
      { ...positive, records: joinRecords(records), additional: joinRecords(additional) },
      targets.map(({ target }) => target),
      weights,
    );
  }
  // Several instances may share an address.
  const byAddress = new Map<string, { readonly ip: readonly number[]; weight: number }>();
  const length = type === dnsTypes.A ? 4 : 16;
  for (const { ip, weight } of isRfc2782 ? [] : targets) {
    if (ip.length !== length) continue;
    const known = byAddress.get(ip.join());
    if (known === undefined) byAddress.set(ip.join(), { ip, weight });
    else known.weight += weight;
  }
  const all = [...byAddress.values()];
  return new AnswerSet(
    addressAnswer(
      query,
      domain,
      all.map(({ ip }) => ip),
    ),
    [...byAddress.keys()],
    all.map(({ weight }) => weight),
  );
}

/**
 * Returns the factor for SRV weights. HAProxy divides them by 256, so a factor of 256 gives it the
 * registry's weights. The factor is smaller if the largest weight would exceed 16 bits.
 */
const weightScale = (weights: readonly number[]): number =>
  weights.reduce((scale, weight) => Math.min(scale, Math.floor(0xffff / weight)), 256);

/** Answers for an existing name with the records in `sets` that have the queried type. */
export function selectRecords(
  query: DnsQuery,
  domain: string,
  sets: Readonly<Record<number, readonly Uint8Array[]>>,
): DnsAnswer {
  const { name, type } = query;
  const records = type === dnsTypes.ANY ? [hostInfoRecord(query, name)] : (sets[type] ?? []);
  return records.length > 0
    ? { ...positive, records: joinRecords(records) }
    : negativeAnswer(query, domain, dnsCodes.NOERROR);
}

export function addressAnswer(
  query: DnsQuery,
  domain: string,
  ips: readonly (readonly number[])[],
): DnsAnswer {
  const of = (length: number): Uint8Array[] =>
    ips.filter((ip) => ip.length === length).map((ip) => addressRecord(query, query.name, ip));
  return selectRecords(query, domain, { [dnsTypes.A]: of(4), [dnsTypes.AAAA]: of(16) });
}

export const negativeAnswer = (
  query: DnsQuery,
  domain: string,
  responseCode: number,
): DnsAnswer => ({
  ...positive,
  responseCode,
  authority: joinRecords([soaRecord(query, domain, `ns.${domain}`)]),
});

/** Finds a named port by its DNS label, ignoring case. */
export function findNamedPort(ports: Endpoint['ports'], label: string): number | null {
  const result = Object.entries(ports).find(([name]) => `_${name.toLowerCase()}` === label);
  return result?.[1] ?? null;
}

export function parseIpAndPort(address: string | null): IpAndPort | null {
  const [, host = '', port] = /^\[?(.*?)\]?:([0-9]+)$/.exec(address ?? '') ?? [];
  const ip = parseIp(host);
  return ip === null ? null : { ip, port: Number(port) };
}
