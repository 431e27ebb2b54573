import { limits } from '../../base/index.ts';
import { type Endpoint, parseIp } from '../../core/services/index.ts';
import {
  addressRecord,
  bareAnswer,
  type DnsAnswer,
  type DnsQuery,
  dnsClasses,
  dnsCodes,
  dnsTypes,
  hostInfoRecord,
  joinRecords,
  nameServerRecord,
  readQuery,
  serviceRecord,
  soaRecord,
  writeAnswer,
} from './dns-wire/index.ts';
import type { ServiceDirectory } from './service-directory.ts';

export type ZoneDeps = {
  readonly directory: Pick<ServiceDirectory, 'isKnown' | 'endpoints' | 'address'>;
  /** Lower case, without a leading or trailing dot. */
  readonly domain: string;
  /** Returns the known addresses of this server, which are served as ns.DOMAIN. */
  readonly servers: () => readonly string[];
  /** Returns a number in [0, 1). */
  readonly random: () => number;
};

type WeightedAnswer = {
  readonly answer: DnsAnswer;
  /** The weight of each record, or empty if all are equal. */
  readonly weights: readonly number[];
};
/** The cached answers for a name, by query type. */
type ZoneCacheEntry = {
  readonly answers: Map<number, WeightedAnswer>;
  readonly service: string;
  /** The entry is valid while the service has this same endpoint list. */
  readonly endpoints: readonly Endpoint[];
};
type IpAndPort = { readonly ip: readonly number[]; readonly port: number };

const cachedTypes = new Set<number>([dnsTypes.A, dnsTypes.AAAA, dnsTypes.SRV]);
const noWeights: readonly number[] = [];

/** Resolves queries for service names. */
export class Zone {
  readonly #deps: ZoneDeps;
  readonly #suffix: string;
  readonly #cache = new Map<string, ZoneCacheEntry>();

  constructor(deps: ZoneDeps) {
    this.#deps = deps;
    this.#suffix = `.${deps.domain}`;
  }

  /** Returns the encoded response, or `null` if the message must be ignored. */
  answer(message: Uint8Array, isDatagram: boolean): Uint8Array | null {
    const query = readQuery(message);
    if (query === null) return null;
    const { answer, weights } = this.#resolve(query);
    const first = this.#pickFirstRecord(answer, weights);
    return writeAnswer(message, query, answer, first, isDatagram, Buffer.allocUnsafe);
  }

  #pickFirstRecord({ records: { ends } }: DnsAnswer, weights: readonly number[]): number {
    if (ends.length < 2) return 0;
    const { random } = this.#deps;
    if (weights.length === 0) return Math.floor(random() * ends.length);
    let left = random() * weights.reduce((sum, weight) => sum + weight, 0);
    for (const [i, weight] of weights.entries()) {
      left -= weight;
      if (left < 0) return i;
    }
    return 0;
  }

  #resolve(query: DnsQuery): WeightedAnswer {
    const { class: kind, fault, name, type } = query;
    if (fault !== dnsCodes.NOERROR) return unweighted(bareAnswer(fault));
    const { directory, domain } = this.#deps;
    const isSupportedClass = kind === dnsClasses.IN || kind === dnsClasses.ANY;
    const cached = this.#cache.get(name);
    const isCacheValid =
      cached !== undefined && cached.endpoints === directory.endpoints(cached.service);
    const known = isCacheValid && isSupportedClass ? cached.answers.get(type) : undefined;
    if (known !== undefined) return known;
    const isOurs = name === domain || name.endsWith(this.#suffix);
    const isTransfer = type === dnsTypes.AXFR || type === dnsTypes.IXFR;
    if (!isOurs || isTransfer || !isSupportedClass) return unweighted(bareAnswer(dnsCodes.REFUSED));
    const inner = name === domain ? '' : name.slice(0, -this.#suffix.length);
    const [service = null, ...subLabels] = inner.endsWith('.service')
      ? inner.split('.').reverse().slice(1)
      : [];
    if (service === null) return unweighted(this.#resolveFixedName(query, inner));
    // No service table is loaded yet. Respond with SERVFAIL, because resolvers would cache an
    // NXDOMAIN.
    if (!directory.isKnown) return unweighted(bareAnswer(dnsCodes.SERVFAIL));
    const endpoints = directory.endpoints(service);
    if (endpoints === null) return unweighted(this.#negativeAnswer(query, dnsCodes.NXDOMAIN));
    const result = this.#resolveService(query, service, subLabels, endpoints);
    // Cache only existing names and common types, because clients can invent any number of others.
    if (result.answer.code === dnsCodes.NOERROR && cachedTypes.has(type)) {
      if (this.#cache.size >= limits.dnsCachedNamesMax) this.#cache.clear();
      const answers = isCacheValid ? cached.answers : new Map<number, WeightedAnswer>();
      this.#cache.set(name, { service, endpoints, answers: answers.set(type, result) });
    }
    return result;
  }

  /** Resolves the zone's fixed names, which do not depend on the table. */
  #resolveFixedName(query: DnsQuery, inner: string): DnsAnswer {
    const { domain, servers } = this.#deps;
    const server = `ns.${domain}`;
    if (inner === '') {
      return this.#selectRecords(query, {
        [dnsTypes.SOA]: [soaRecord(query, domain, server)],
        [dnsTypes.NS]: [nameServerRecord(query, domain, server)],
      });
    }
    if (inner === 'ns')
      return this.#selectRecords(
        query,
        addressRecordsByType(query, servers().flatMap(parseIpAsList)),
      );
    // An empty non-terminal: the name has no records, but names below it exist.
    if (inner === 'service') return this.#selectRecords(query, {});
    return this.#negativeAnswer(query, dnsCodes.NXDOMAIN);
  }

  /** `subLabels` are the labels to the left of the service name, from right to left. */
  #resolveService(
    query: DnsQuery,
    service: string,
    subLabels: readonly string[],
    endpoints: readonly Endpoint[],
  ): WeightedAnswer {
    const [first, port, ...more] = subLabels;
    if (more.length > 0) return unweighted(this.#negativeAnswer(query, dnsCodes.NXDOMAIN));
    if (first === undefined) return this.#resolveEndpoints(query, service, endpoints, null);
    if (first === '_tcp') {
      const withPort = endpoints.filter(({ ports }) =>
        port === undefined ? Object.keys(ports).length > 0 : findNamedPort(ports, port) !== null,
      );
      if (withPort.length === 0) return unweighted(this.#negativeAnswer(query, dnsCodes.NXDOMAIN));
      if (port === undefined) return unweighted(this.#selectRecords(query, {}));
      return this.#resolveEndpoints(query, service, withPort, port);
    }
    const parsed = parseIpAndPort(this.#deps.directory.address(service, first));
    if (parsed === null || port !== undefined) {
      return unweighted(this.#negativeAnswer(query, dnsCodes.NXDOMAIN));
    }
    return unweighted(this.#selectRecords(query, addressRecordsByType(query, [parsed.ip])));
  }

  /** `port` is the label of a named port, or `null` for the port of the instance's address. */
  #resolveEndpoints(
    query: DnsQuery,
    service: string,
    endpoints: readonly Endpoint[],
    port: string | null,
  ): WeightedAnswer {
    const targets = endpoints.flatMap((endpoint) => {
      const parsed = parseIpAndPort(endpoint.address);
      const portNumber = port === null ? parsed?.port : findNamedPort(endpoint.ports, port);
      return parsed === null || portNumber === null || portNumber === undefined
        ? []
        : [{ ...parsed, port: portNumber, endpoint }];
    });
    const { type } = query;
    if (type === dnsTypes.SRV && targets.length > 0) {
      const target = (id: string): string => `${id}.${service}.service.${this.#deps.domain}`;
      const records = targets.map(({ endpoint: { id, weight }, port: portNumber }) =>
        serviceRecord(query, query.name, { port: portNumber, target: target(id), weight }),
      );
      const additional = targets.map(({ endpoint: { id }, ip }) =>
        addressRecord(query, target(id), ip),
      );
      return {
        answer: { ...positive, records: joinRecords(records), additional: joinRecords(additional) },
        weights: unequalWeights(targets.map(({ endpoint: { weight } }) => weight)),
      };
    }
    // Several instances may share an address.
    const byAddress = new Map<string, { readonly ip: readonly number[]; weight: number }>();
    const length = type === dnsTypes.A ? 4 : 16;
    for (const { endpoint, ip } of port === null ? targets : []) {
      if (ip.length !== length && type !== dnsTypes.ANY) continue;
      const known = byAddress.get(ip.join());
      if (known === undefined) byAddress.set(ip.join(), { ip, weight: endpoint.weight });
      else known.weight += endpoint.weight;
    }
    const all = [...byAddress.values()];
    return {
      answer: this.#selectRecords(
        query,
        addressRecordsByType(
          query,
          all.map(({ ip }) => ip),
        ),
      ),
      weights: unequalWeights(all.map(({ weight }) => weight)),
    };
  }

  /** Answers for an existing name with the records in `sets` that have the queried type. */
  #selectRecords(
    query: DnsQuery,
    sets: Readonly<Record<number, readonly Uint8Array[]>>,
  ): DnsAnswer {
    const { name, type } = query;
    if (type === dnsTypes.ANY)
      return { ...positive, records: joinRecords([hostInfoRecord(query, name)]) };
    const records = sets[type] ?? [];
    return records.length > 0
      ? { ...positive, records: joinRecords(records) }
      : this.#negativeAnswer(query, dnsCodes.NOERROR);
  }

  #negativeAnswer(query: DnsQuery, code: number): DnsAnswer {
    const { domain } = this.#deps;
    return {
      ...positive,
      code,
      authority: joinRecords([soaRecord(query, domain, `ns.${domain}`)]),
    };
  }
}

const positive: DnsAnswer = { ...bareAnswer(dnsCodes.NOERROR), isOurs: true };

const unweighted = (answer: DnsAnswer): WeightedAnswer => ({ answer, weights: noWeights });

/** Returns no weights if all are equal, which allows a cheaper uniform draw. */
const unequalWeights = (weights: readonly number[]): readonly number[] =>
  weights.every((weight) => weight === weights[0]) ? noWeights : weights;

function addressRecordsByType(
  query: DnsQuery,
  ips: readonly (readonly number[])[],
): Readonly<Record<number, readonly Uint8Array[]>> {
  const of = (length: number): Uint8Array[] =>
    ips.filter((ip) => ip.length === length).map((ip) => addressRecord(query, query.name, ip));
  return { [dnsTypes.A]: of(4), [dnsTypes.AAAA]: of(16) };
}

/** Finds a named port by its DNS label, ignoring case. */
function findNamedPort(ports: Endpoint['ports'], label: string): number | null {
  const result = Object.entries(ports).find(([name]) => `_${name.toLowerCase()}` === label);
  return result?.[1] ?? null;
}

function parseIpAndPort(address: string | null): IpAndPort | null {
  const [, host = '', port] = /^\[?(.*?)\]?:([0-9]+)$/.exec(address ?? '') ?? [];
  const ip = parseIp(host);
  return ip === null ? null : { ip, port: Number(port) };
}

const parseIpAsList = (ip: string): (readonly number[])[] => {
  const bytes = parseIp(ip);
  return bytes === null ? [] : [bytes];
};
