import { limits } from '../../base/index.ts';
import { type Endpoint, parseIp } from '../../core/services/index.ts';
import { AnswerSet } from './answer-set.ts';
import {
  type DnsAnswer,
  type DnsQuery,
  type DnsTransport,
  dnsClasses,
  dnsCodes,
  dnsTypes,
  emptyAnswer,
  nameServerRecord,
  readQuery,
  recordCapacity,
  soaRecord,
  writeAnswer,
} from './dns-wire/index.ts';
import type { ServiceDirectory } from './service-directory.ts';
import {
  addressAnswer,
  endpointsAnswer,
  findNamedPort,
  negativeAnswer,
  parseIpAndPort,
  selectRecords,
} from './zone-records.ts';

export type ZoneDeps = {
  readonly directory: Pick<
    ServiceDirectory,
    'isLoaded' | 'endpoints' | 'usableEndpoints' | 'instanceAddress'
  >;
  /** Lower case, without a leading or trailing dot. */
  readonly domain: string;
  /** Returns the known addresses of this server, which are served as ns.DOMAIN. */
  readonly nameServerAddresses: () => readonly string[];
  /** Returns a number in [0, 1). */
  readonly random: () => number;
  /** The largest UDP response. Default: `limits.dnsDatagramBytes`. */
  readonly datagramBytesMax?: number | undefined;
  /** Keeps the weights effective for clients that reorder the addresses of a response. */
  readonly answersWithOneAddress?: boolean | undefined;
};

/** The cached answers for a name, by query type. */
type ZoneCacheEntry = {
  readonly answers: Map<number, AnswerSet>;
  readonly service: string;
  /** The entry is valid while the service has this same endpoint list. */
  readonly endpoints: readonly Endpoint[];
};

const cachedTypes = new Set<number>([dnsTypes.A, dnsTypes.AAAA, dnsTypes.SRV]);

/** Resolves queries for service names. */
export class Zone {
  readonly #deps: ZoneDeps;
  readonly #suffix: string;
  readonly #cache = new Map<string, ZoneCacheEntry>();
  readonly #udpTransport: DnsTransport;
  readonly #tcpTransport: DnsTransport;
  #sweepAtSize = 0;

  constructor(deps: ZoneDeps) {
    this.#deps = deps;
    this.#suffix = `.${deps.domain}`;
    const { datagramBytesMax = limits.dnsDatagramBytes } = deps;
    this.#udpTransport = { isDatagram: true, datagramBytesMax };
    this.#tcpTransport = { isDatagram: false, datagramBytesMax };
  }

  /**
   * Returns the encoded response, or `null` if the message must be ignored. `client` is the
   * sender's IP address, which selects the records of a truncated response.
   */
  answer(message: Uint8Array, isDatagram: boolean, client = ''): Uint8Array | null {
    const query = readQuery(message);
    if (query === null) return null;
    const transport = isDatagram ? this.#udpTransport : this.#tcpTransport;
    const found = this.#resolve(query);
    const isAddress = query.type === dnsTypes.A || query.type === dnsTypes.AAAA;
    const all =
      isAddress && this.#deps.answersWithOneAddress ? found.drawOne(this.#deps.random) : found;
    const sent = all.subsetThatFits(recordCapacity(query, all.answer, transport), client);
    const first = sent.pickFirstRecord(this.#deps.random);
    return writeAnswer(message, query, sent.answer, first, transport, Buffer.allocUnsafe);
  }

  /** Returns a SERVFAIL response, or `null` if the message must be ignored. */
  answerServerFailure(message: Uint8Array): Uint8Array | null {
    const query = readQuery(message);
    const failure = emptyAnswer(dnsCodes.SERVFAIL);
    return query && writeAnswer(message, query, failure, 0, this.#udpTransport, Buffer.allocUnsafe);
  }

  #resolve(query: DnsQuery): AnswerSet {
    const { class: kind, errorCode, name, type } = query;
    if (errorCode !== dnsCodes.NOERROR) return new AnswerSet(emptyAnswer(errorCode));
    const { directory, domain } = this.#deps;
    const isSupportedClass = kind === dnsClasses.IN || kind === dnsClasses.ANY;
    const cached = this.#cache.get(name);
    const isCacheValid =
      cached !== undefined && cached.endpoints === directory.endpoints(cached.service);
    const known = isCacheValid && isSupportedClass ? cached.answers.get(type) : undefined;
    if (known !== undefined) return known;
    const isOurs = name === domain || name.endsWith(this.#suffix);
    const isTransfer = type === dnsTypes.AXFR || type === dnsTypes.IXFR;
    if (!isOurs || isTransfer || !isSupportedClass)
      return new AnswerSet(emptyAnswer(dnsCodes.REFUSED));
    const inner = name === domain ? '' : name.slice(0, -this.#suffix.length);
    if (!inner.endsWith('.service')) return new AnswerSet(this.#resolveFixedName(query, inner));
    // No service table is loaded yet. Respond with SERVFAIL, because resolvers would cache an
    // NXDOMAIN.
    if (!directory.isLoaded) return new AnswerSet(emptyAnswer(dnsCodes.SERVFAIL));
    const labels = inner.split('.').slice(0, -1);
    const last = labels.pop() ?? '';
    // In _web._tcp.service.DOMAIN, the service comes first.
    const isRfc2782 = last.startsWith('_');
    if (isRfc2782 && labels.length === 0) return this.#noRecords(query);
    const service = isRfc2782 ? (/^_([^.]+)$/.exec(labels.join('.'))?.[1] ?? '') : last;
    const endpoints = directory.endpoints(service);
    if (endpoints === null) return this.#noSuchName(query);
    const result = isRfc2782
      ? this.#resolveRfc2782(query, service, last.slice(1), endpoints)
      : this.#resolveService(query, service, labels.join('.'), endpoints);
    // Cache only existing names and common types, because clients can invent any number of others.
    if (result.answer.responseCode === dnsCodes.NOERROR && cachedTypes.has(type)) {
      if (this.#cache.size >= this.#sweepAtSize) this.#sweepCache();
      const answers = isCacheValid ? cached.answers : new Map<number, AnswerSet>();
      this.#cache.set(name, { service, endpoints, answers: answers.set(type, result) });
    }
    return result;
  }

  /** Evicts outdated entries each time the cache has doubled, so that removed names do not pile up. */
  #sweepCache(): void {
    if (this.#cache.size >= limits.dnsCachedNamesMax) this.#cache.clear();
    for (const [name, { endpoints, service }] of this.#cache)
      if (endpoints !== this.#deps.directory.endpoints(service)) this.#cache.delete(name);
    this.#sweepAtSize = Math.min(2 * (this.#cache.size + 1), limits.dnsCachedNamesMax);
  }

  /** Resolves the zone's fixed names, which do not depend on the table. */
  #resolveFixedName(query: DnsQuery, inner: string): DnsAnswer {
    const { domain, nameServerAddresses } = this.#deps;
    const server = `ns.${domain}`;
    if (inner === '') {
      return selectRecords(query, domain, {
        [dnsTypes.SOA]: [soaRecord(query, domain, server)],
        [dnsTypes.NS]: [nameServerRecord(query, domain, server)],
      });
    }
    if (inner === 'ns') {
      return addressAnswer(
        query,
        domain,
        nameServerAddresses()
          .map(parseIp)
          .filter((ip) => ip !== null),
      );
    }
    return (inner === 'service' ? this.#noRecords(query) : this.#noSuchName(query)).answer;
  }

  /** Resolves _SERVICE._PROTOCOL.service.DOMAIN. As in Consul, a protocol other than tcp is a tag. */
  #resolveRfc2782(
    query: DnsQuery,
    service: string,
    protocol: string,
    all: readonly Endpoint[],
  ): AnswerSet {
    const endpoints =
      protocol === 'tcp' ? all : this.#endpointsWithTag(service, all, (tag) => tag === protocol);
    // HAProxy takes an empty response for a failure, and would keep the last instance.
    if (endpoints === null || endpoints.length === 0) return this.#noSuchName(query);
    return endpointsAnswer(query, this.#deps.domain, {
      service,
      endpoints,
      portLabel: null,
      isRfc2782: true,
    });
  }

  /** Resolves PREFIX.SERVICE.service.DOMAIN. `prefix` is empty, a named port, an instance or a tag. */
  #resolveService(
    query: DnsQuery,
    service: string,
    prefix: string,
    all: readonly Endpoint[],
  ): AnswerSet {
    const { directory, domain } = this.#deps;
    const answer = (endpoints: readonly Endpoint[], portLabel: string | null = null): AnswerSet =>
      endpointsAnswer(query, domain, {
        service,
        endpoints,
        portLabel,
        isRfc2782: portLabel !== null,
      });
    if (prefix === '') return answer(all);
    if (prefix === '_tcp') {
      const hasPorts = all.some(({ ports }) => Object.keys(ports).length > 0);
      return hasPorts ? this.#noRecords(query) : this.#noSuchName(query);
    }
    if (prefix.endsWith('._tcp')) {
      const port = prefix.slice(0, -'._tcp'.length);
      const withPort = all.filter(({ ports }) => findNamedPort(ports, port) !== null);
      return withPort.length > 0 ? answer(withPort, port) : this.#noSuchName(query);
    }
    const instance = parseIpAndPort(directory.instanceAddress(service, prefix));
    if (instance !== null) return new AnswerSet(addressAnswer(query, domain, [instance.ip]));
    const tagged = this.#endpointsWithTag(service, all, (tag) => tag === prefix);
    if (tagged !== null) return answer(tagged);
    // The tag v1.2 makes 2.SERVICE.service.DOMAIN exist.
    const isParent =
      this.#endpointsWithTag(service, all, (tag) => tag.endsWith(`.${prefix}`)) !== null;
    return isParent ? this.#noRecords(query) : this.#noSuchName(query);
  }

  /**
   * Returns the endpoints with a matching tag, or else the failing instances with one, or `null`.
   * Tags are compared in lower case, like all DNS names.
   */
  #endpointsWithTag(
    service: string,
    endpoints: readonly Endpoint[],
    matches: (tag: string) => boolean,
  ): readonly Endpoint[] | null {
    for (const candidates of [
      endpoints,
      this.#deps.directory.usableEndpoints(service, null) ?? [],
    ]) {
      const tagged = candidates.filter(({ tags }) =>
        tags.some((tag) => matches(tag.toLowerCase())),
      );
      if (tagged.length > 0) return tagged;
    }
    return null;
  }

  /**
   * Answers for a name that has no records, but may have names below it. After an NXDOMAIN, a
   * resolver would not ask for those (RFC 8020).
   */
  #noRecords(query: DnsQuery): AnswerSet {
    return new AnswerSet(selectRecords(query, this.#deps.domain, {}));
  }

  #noSuchName(query: DnsQuery): AnswerSet {
    return new AnswerSet(negativeAnswer(query, this.#deps.domain, dnsCodes.NXDOMAIN));
  }
}
