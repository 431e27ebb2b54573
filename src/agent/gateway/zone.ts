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
  /** Lower case, without a leading or trailing dot. */
  readonly domain: string;
  /** Returns the known addresses of this server, which are served as ns.DOMAIN. */
  readonly servers: () => readonly string[];
  /** Returns a number in [0, 1). */
  readonly random: () => number;
};

type Found = {
  readonly answer: DnsAnswer;
  /** The weight of each record, or empty if all are equal. */
  readonly weights: readonly number[];
};
/** The cached answers for a name, by query type. */
type Kept = {
  readonly answers: Map<number, Found>;
  readonly service: string;
  /** The entry is valid while the service has this same endpoint list. */
  readonly endpoints: readonly Endpoint[];
};
type Place = { readonly ip: readonly number[]; readonly port: number };

const keptTypes = new Set<number>([dnsTypes.A, dnsTypes.AAAA, dnsTypes.SRV]);
const noWeights: readonly number[] = [];

/** Resolves queries for service names. */
export class Zone {
  readonly #parts: ZoneParts;
  readonly #ending: string;
  readonly #kept = new Map<string, Kept>();

  constructor(parts: ZoneParts) {
    this.#parts = parts;
    this.#ending = `.${parts.domain}`;
  }

  /** Returns the encoded response, or `null` if the message must be ignored. */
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
    // Resolvers would cache an NXDOMAIN.
    if (!directory.isKnown) return plain(bareAnswer(dnsCodes.SERVFAIL));
    const endpoints = directory.endpoints(service);
    if (endpoints === null) return plain(this.#nothing(query, dnsCodes.NXDOMAIN));
    const found = this.#ofService(query, service, before, endpoints);
    // Cache only existing names and common types, because clients can invent any number of others.
    if (found.answer.code === dnsCodes.NOERROR && keptTypes.has(type)) {
      if (this.#kept.size >= limits.dnsNamesKeptMax) this.#kept.clear();
      const answers = holds ? kept.answers : new Map<number, Found>();
      this.#kept.set(name, { service, endpoints, answers: answers.set(type, found) });
    }
    return found;
  }

  /** Resolves the zone's fixed names, which do not depend on the table. */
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
    // An empty non-terminal: the name has no records, but names below it exist.
    if (inner === 'service') return this.#only(query, {});
    return this.#nothing(query, dnsCodes.NXDOMAIN);
  }

  /** `subLabels` are the labels to the left of the service name, from right to left. */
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

  /** `port` is the label of a named port, or `null` for the port of the instance's address. */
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

  /** Answers for an existing name with the records in `sets` that have the queried type. */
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

/** Returns no weights if all are equal, which allows a cheaper uniform draw. */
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

/** Finds a named port by its DNS label, ignoring case. */
function portOf(ports: Endpoint['ports'], asked: string): number | null {
  const found = Object.entries(ports).find(([name]) => `_${name.toLowerCase()}` === asked);
  return found?.[1] ?? null;
}

function placeOf(address: string | null): Place | null {
  const [, host = '', port] = /^\[?(.*?)\]?:([0-9]+)$/.exec(address ?? '') ?? [];
  const ip = ipBytes(host);
  return ip === null ? null : { ip, port: Number(port) };
}

const bytesOf = (ip: string): (readonly number[])[] => {
  const bytes = ipBytes(ip);
  return bytes === null ? [] : [bytes];
};
