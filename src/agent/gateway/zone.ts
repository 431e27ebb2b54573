import { limits } from '../../base/index.ts';
import { type Endpoint, ipBytes } from '../../core/services/index.ts';
import type { Directory } from './directory.ts';
import {
  addressRecord,
  bareAnswer,
  type DnsAnswer,
  type DnsQuery,
  dnsClasses,
  dnsCodes,
  dnsTypes,
  hostInfoRecord,
  nameServerRecord,
  readQuery,
  recordsOf,
  serviceRecord,
  startRecord,
  writeAnswer,
} from './dns-wire/index.ts';

export type ZoneParts = {
  readonly directory: Pick<Directory, 'isKnown' | 'endpoints' | 'address'>;
  /** Lower case, without a dot at its ends. */
  readonly domain: string;
  /** Where this zone is asked, as far as it is known: the addresses of ns.DOMAIN. */
  readonly servers: () => readonly string[];
  /** From 0 up to 1. */
  readonly random: () => number;
};

type Found = {
  readonly answer: DnsAnswer;
  /** Of each record, as far as they differ. */
  readonly weights: readonly number[];
};
/** What was answered for a name, by type. */
type Kept = {
  readonly answers: Map<number, Found>;
  readonly service: string;
  /** It holds for as long as these are the endpoints of the service. */
  readonly endpoints: readonly Endpoint[];
};
type Place = { readonly ip: readonly number[]; readonly port: number };

const keptTypes = new Set<number>([dnsTypes.A, dnsTypes.AAAA, dnsTypes.SRV]);
const noWeights: readonly number[] = [];

/** Answers questions about the names of services. */
export class Zone {
  readonly #parts: ZoneParts;
  readonly #ending: string;
  readonly #kept = new Map<string, Kept>();

  constructor(parts: ZoneParts) {
    this.#parts = parts;
    this.#ending = `.${parts.domain}`;
  }

  /** `null`: what came is no question, or broken beyond an answer. */
  answer(message: Uint8Array, isDatagram: boolean): Uint8Array | null {
    const query = readQuery(message);
    if (query === null) return null;
    const { answer, weights } = this.#find(query);
    const first = this.#pick(answer, weights);
    return writeAnswer(message, query, answer, first, isDatagram, Buffer.allocUnsafe);
  }

  #pick({ records: { ends } }: DnsAnswer, weights: readonly number[]): number {
    if (ends.length < 2) return 0;
    const { random } = this.#parts;
    if (weights.length === 0) return Math.floor(random() * ends.length);
    let left = random() * weights.reduce((sum, weight) => sum + weight, 0);
    for (const [i, weight] of weights.entries()) {
      left -= weight;
      if (left < 0) return i;
    }
    return 0;
  }

  #find(query: DnsQuery): Found {
    const { class: kind, fault, name, type } = query;
    if (fault !== dnsCodes.NOERROR) return plain(bareAnswer(fault));
    const { directory, domain } = this.#parts;
    const isAnswered = kind === dnsClasses.IN || kind === dnsClasses.ANY;
    const kept = this.#kept.get(name);
    const holds = kept !== undefined && kept.endpoints === directory.endpoints(kept.service);
    const known = holds && isAnswered ? kept.answers.get(type) : undefined;
    if (known !== undefined) return known;
    const isOurs = name === domain || name.endsWith(this.#ending);
    const isCopy = type === dnsTypes.AXFR || type === dnsTypes.IXFR;
    if (!isOurs || isCopy || !isAnswered) return plain(bareAnswer(dnsCodes.REFUSED));
    const inner = name === domain ? '' : name.slice(0, -this.#ending.length);
    const [service = null, ...before] = inner.endsWith('.service')
      ? inner.split('.').reverse().slice(1)
      : [];
    if (service === null) return plain(this.#ofZone(query, inner));
    // "No such name" would be kept by those who ask.
    if (!directory.isKnown) return plain(bareAnswer(dnsCodes.SERVFAIL));
    const endpoints = directory.endpoints(service);
    if (endpoints === null) return plain(this.#nothing(query, dnsCodes.NXDOMAIN));
    const found = this.#ofService(query, service, before, endpoints);
    // Names that do not exist, and other types, are made up without end.
    if (found.answer.code === dnsCodes.NOERROR && keptTypes.has(type)) {
      if (this.#kept.size >= limits.dnsNamesKeptMax) this.#kept.clear();
      const answers = holds ? kept.answers : new Map<number, Found>();
      this.#kept.set(name, { service, endpoints, answers: answers.set(type, found) });
    }
    return found;
  }

  /** What does not come from the table. */
  #ofZone(query: DnsQuery, inner: string): DnsAnswer {
    const { domain, servers } = this.#parts;
    const server = `ns.${domain}`;
    if (inner === '') {
      return this.#only(query, {
        [dnsTypes.SOA]: [startRecord(query, domain, server)],
        [dnsTypes.NS]: [nameServerRecord(query, domain, server)],
      });
    }
    if (inner === 'ns') return this.#only(query, addressesOf(query, servers().flatMap(bytesOf)));
    // Names stand below it.
    if (inner === 'service') return this.#only(query, {});
    return this.#nothing(query, dnsCodes.NXDOMAIN);
  }

  /** `before`: the parts of the name before that of the service, from the right to the left. */
  #ofService(
    query: DnsQuery,
    service: string,
    before: readonly string[],
    endpoints: readonly Endpoint[],
  ): Found {
    const [first, port, ...more] = before;
    if (more.length > 0) return plain(this.#nothing(query, dnsCodes.NXDOMAIN));
    if (first === undefined) return this.#ofEndpoints(query, service, endpoints, null);
    if (first === '_tcp') {
      const having = endpoints.filter(({ ports }) =>
        port === undefined ? Object.keys(ports).length > 0 : portOf(ports, port) !== null,
      );
      if (having.length === 0) return plain(this.#nothing(query, dnsCodes.NXDOMAIN));
      if (port === undefined) return plain(this.#only(query, {}));
      return this.#ofEndpoints(query, service, having, port);
    }
    const place = placeOf(this.#parts.directory.address(service, first));
    if (place === null || port !== undefined) {
      return plain(this.#nothing(query, dnsCodes.NXDOMAIN));
    }
    return plain(this.#only(query, addressesOf(query, [place.ip])));
  }

  /** `port`: the name of the one that is meant; `null`: that of the address. */
  #ofEndpoints(
    query: DnsQuery,
    service: string,
    endpoints: readonly Endpoint[],
    port: string | null,
  ): Found {
    const places = endpoints.flatMap((endpoint) => {
      const place = placeOf(endpoint.address);
      const its = port === null ? place?.port : portOf(endpoint.ports, port);
      return place === null || its === null || its === undefined
        ? []
        : [{ ...place, port: its, endpoint }];
    });
    const { type } = query;
    if (type === dnsTypes.SRV && places.length > 0) {
      const target = (id: string): string => `${id}.${service}.service.${this.#parts.domain}`;
      const records = places.map(({ endpoint: { id, weight }, port: its }) =>
        serviceRecord(query, query.name, { port: its, target: target(id), weight }),
      );
      const additional = places.map(({ endpoint: { id }, ip }) =>
        addressRecord(query, target(id), ip),
      );
      return {
        answer: { ...positive, records: recordsOf(records), additional: recordsOf(additional) },
        weights: weightsOf(places.map(({ endpoint: { weight } }) => weight)),
      };
    }
    // Several instances may share an address.
    const byAddress = new Map<string, { readonly ip: readonly number[]; weight: number }>();
    const length = type === dnsTypes.A ? 4 : 16;
    for (const { endpoint, ip } of port === null ? places : []) {
      if (ip.length !== length && type !== dnsTypes.ANY) continue;
      const known = byAddress.get(ip.join());
      if (known === undefined) byAddress.set(ip.join(), { ip, weight: endpoint.weight });
      else known.weight += endpoint.weight;
    }
    const all = [...byAddress.values()];
    return {
      answer: this.#only(
        query,
        addressesOf(
          query,
          all.map(({ ip }) => ip),
        ),
      ),
      weights: weightsOf(all.map(({ weight }) => weight)),
    };
  }

  /** Those of `sets`, by type, that are asked for, of a name that exists. */
  #only(query: DnsQuery, sets: Readonly<Record<number, readonly Uint8Array[]>>): DnsAnswer {
    const { name, type } = query;
    if (type === dnsTypes.ANY)
      return { ...positive, records: recordsOf([hostInfoRecord(query, name)]) };
    const records = sets[type] ?? [];
    return records.length > 0
      ? { ...positive, records: recordsOf(records) }
      : this.#nothing(query, dnsCodes.NOERROR);
  }

  #nothing(query: DnsQuery, code: number): DnsAnswer {
    const { domain } = this.#parts;
    return {
      ...positive,
      code,
      authority: recordsOf([startRecord(query, domain, `ns.${domain}`)]),
    };
  }
}

const positive: DnsAnswer = { ...bareAnswer(dnsCodes.NOERROR), isOurs: true };

const plain = (answer: DnsAnswer): Found => ({ answer, weights: noWeights });

/** Equal ones need no sum. */
const weightsOf = (weights: readonly number[]): readonly number[] =>
  weights.every((weight) => weight === weights[0]) ? noWeights : weights;

function addressesOf(
  query: DnsQuery,
  ips: readonly (readonly number[])[],
): Readonly<Record<number, readonly Uint8Array[]>> {
  const of = (length: number): Uint8Array[] =>
    ips.filter((ip) => ip.length === length).map((ip) => addressRecord(query, query.name, ip));
  return { [dnsTypes.A]: of(4), [dnsTypes.AAAA]: of(16) };
}

/** Names of ports are compared as DNS compares them. */
function portOf(ports: Endpoint['ports'], asked: string): number | null {
  const found = Object.entries(ports).find(([name]) => `_${name.toLowerCase()}` === asked);
  return found?.[1] ?? null;
}

/** IP:PORT in its parts. */
function placeOf(address: string | null): Place | null {
  const [, host = '', port] = /^\[?(.*?)\]?:([0-9]+)$/.exec(address ?? '') ?? [];
  const ip = ipBytes(host);
  return ip === null ? null : { ip, port: Number(port) };
}

const bytesOf = (ip: string): (readonly number[])[] => {
  const bytes = ipBytes(ip);
  return bytes === null ? [] : [bytes];
};
