// Checks the applications' records against the promises. No check here depends on the machine's speed.
import { KeyRanges } from '../keys/ranges.ts';
import { findLockViolations } from '../lock/check.ts';
import type { FaultName } from './faults.ts';
import { expand, groups } from './machines.ts';
import type { Entry } from './records.ts';
import { type Episode, hasTrait, listStruck } from './schedule.ts';

/** `excuse` is the manual's reason why this is allowed. */
export type Finding = {
  readonly promise: 1 | 2 | 3 | 4 | 5 | 6;
  readonly text: string;
  readonly excuse?: string | undefined;
};
export type Service = 'cluster' | 'web' | 'shop';

/** A node stops waiting for the backup before it issues keys if an upload takes this long. */
const slowUploadMs = 3000;

/** Saves are a minute apart, and worked before the episode, so any older order is in the store. */
const unsavedMsMax = 150_000;
/** The time in which a resumed machine, or a revived registration, must lose its lease. */
const staleLeaseMsMax = 10_000;
/** The backup dates a write when its node sees it, or by an estimate. */
const backupTimeErrorMs = 5000;
/** After these, a standby has no reason to wait. */
const takeoverFaults: readonly FaultName[] = [
  'power-loss',
  'pause',
  'gone-for-good',
  'address-taken',
];

const ofKind = <K extends Entry['kind']>(entries: readonly Entry[], kind: K) =>
  entries.filter((entry): entry is Extract<Entry, { kind: K }> => entry.kind === kind);
export const summarise = (items: readonly string[]): string =>
  `${items.length}, such as ${items[0]}`;
const touches = (episode: Episode, names: readonly string[]): boolean =>
  episode.some(({ targets }) => expand(targets).some((name) => names.includes(name)));

/** Returns the services that the faults leave with healthy machines and links. */
export function listHealthyServices(episode: Episode): Service[] {
  const struck = episode.flatMap(listStruck);
  const cuts = episode
    .filter((fault) => hasTrait(fault, 'link'))
    .map(({ targets }) => targets.map((name) => expand([name])));
  const isCut = (a: string, b: string): boolean =>
    a !== b &&
    cuts.some(
      ([from = [], to = []]) =>
        (from.includes(a) && to.includes(b)) || (from.includes(b) && to.includes(a)),
    );
  const reaches = (a: string, others: readonly string[]): boolean =>
    !struck.includes(a) && others.every((b) => !isCut(a, b));
  const { clients, servers, shops, webs } = groups;
  const hasQuorum =
    servers.some((spare) =>
      servers.every(
        (one) =>
          one === spare ||
          reaches(
            one,
            servers.filter((b) => b !== spare),
          ),
      ),
    ) &&
    // A node with a retired store holds the keys, but the cluster still writes.
    !episode.some((fault) => hasTrait(fault, 'cluster-wide'));
  const hasGateway =
    !struck.includes('gateway') && clients.some((client) => reaches(client, ['gateway']));
  const isConnected = (shop: string): boolean => reaches(shop, [...servers, 'gateway']);
  const isDown = (shop: string): boolean =>
    episode.some((fault) => takeoverFaults.includes(fault.name) && touches([fault], [shop]));
  // The gateway holds only what it saw expire, and a new cluster lacks the registrars' accounts.
  const keepsRegistrations = !episode.some((fault) => hasTrait(fault, 'founds'));
  const isHealthy = {
    cluster: hasQuorum && clients.some((client) => reaches(client, servers)),
    web: hasGateway && keepsRegistrations && webs.some((web) => reaches(web, ['gateway'])),
    shop:
      hasGateway &&
      hasQuorum &&
      shops.some(isConnected) &&
      shops.every((shop) => isConnected(shop) || isDown(shop)) &&
      !touches(episode, ['store']),
  };
  return (['cluster', 'web', 'shop'] as const).filter((service) => isHealthy[service]);
}

export const hasServed = (entries: readonly Entry[], service: Service): boolean =>
  entries.some(
    (entry) =>
      !entry.isStaging &&
      (entry.kind === 'response'
        ? entry.wanted === service && entry.service === service
        : entry.kind === 'write' && service === 'cluster'),
  );

export const mayLoseWrites = (episode: Episode): boolean =>
  episode.some((fault) => hasTrait(fault, 'founds') || hasTrait(fault, 'rewinds'));

/** Retains what the applications were promised, from one episode to the next. */
export class Ledger {
  readonly #writes = new Set<string>();
  #keys = new KeyRanges();
  #duplicateCount = 0;
  /** The machine that acknowledged each order, and when. */
  readonly #orders = new Map([['first', { server: 'shop1', atMs: Number.NEGATIVE_INFINITY }]]);
  #lastLock: Entry[] = [];
  /** The orders that are known to have reached the store. */
  readonly #savedOrders = new Set(['first']);

  /** When each acknowledged job that has not run was added. */
  readonly #waitingJobs = new Map<string, number>();
  readonly #ranJobs = new Set<string>();

  /** Returns the jobs that were acknowledged before `beforeMs` and have not run. Entries may be passed again. */
  listWaitingJobs(entries: readonly Entry[], beforeMs: number): string[] {
    for (const entry of entries) {
      if (entry.isStaging) continue;
      if (entry.kind === 'job') this.#ranJobs.add(entry.id);
      if (entry.kind === 'job-added') this.#waitingJobs.set(entry.id, entry.atMs);
    }
    for (const id of this.#waitingJobs.keys())
      if (this.#ranJobs.has(id)) this.#waitingJobs.delete(id);
    return [...this.#waitingJobs].flatMap(([id, atMs]) => (atMs < beforeMs ? id : []));
  }

  /** Checks that the jobs from before `beforeMs` have run. */
  checkJobs(episode: Episode, entries: readonly Entry[], beforeMs: number): Finding[] {
    const lost = this.listWaitingJobs(entries, beforeMs);
    for (const id of lost) this.#waitingJobs.delete(id);
    return lost.length === 0 || mayLoseWrites(episode)
      ? []
      : [{ promise: 1, text: `acknowledged jobs have not run: ${summarise(lost)}` }];
  }

  /** Returns the writes that were acknowledged and should exist. */
  addWrites(entries: readonly Entry[]): string[] {
    for (const { id, isStaging } of ofKind(entries, 'write')) if (!isStaging) this.#writes.add(id);
    return [...this.#writes];
  }

  /** `present` was read after `expected` was acknowledged. `recent` are the entries since the episode began. */
  checkWrites(
    episode: Episode,
    recent: readonly Entry[],
    expected: readonly string[],
    present: ReadonlySet<string>,
  ): Finding[] {
    const lost = expected.filter((id) => !present.has(id));
    for (const id of lost) this.#writes.delete(id);
    const recentIds = new Set(ofKind(recent, 'write').map(({ id }) => id));
    const isAllowed = (id: string) =>
      episode.some(
        (fault) => hasTrait(fault, 'founds') || (hasTrait(fault, 'rewinds') && recentIds.has(id)),
      );
    const wrong = lost.filter((id) => !isAllowed(id));
    return wrong.length === 0
      ? []
      : [{ promise: 1, text: `acknowledged writes are lost: ${summarise(wrong)}` }];
  }

  /** Checks the entries of one episode, each of which must be passed once. */
  check(episode: Episode, entries: readonly Entry[]): Finding[] {
    const locks = [...this.#lastLock, ...ofKind(entries, 'lock').filter((one) => !one.isStaging)];
    this.#lastLock = locks.slice(-1);
    return [
      ...this.#checkOrders(episode, entries),
      ...this.#checkKeys(episode, entries),
      ...checkLocks(episode, locks),
      ...checkSingleShop(episode, entries),
      ...checkResponses(episode, entries),
      ...checkSessions(episode, entries),
      ...checkRepeatedJobs(episode, entries),
    ];
  }

  #checkKeys(episode: Episode, entries: readonly Entry[]): Finding[] {
    if (episode.some((fault) => hasTrait(fault, 'founds'))) {
      // A new cluster has new key spaces, and the entries do not say which cluster issued a key.
      [this.#keys, this.#duplicateCount] = [new KeyRanges(), 0];
      return [];
    }
    const keys = ofKind(entries, 'key');
    for (const { form, key } of keys) this.#keys.add(form, [key]);
    const duplicates = this.#keys.duplicates();
    const count = duplicates.length - this.#duplicateCount;
    this.#duplicateCount = duplicates.length;
    if (count === 0) return [];
    const isBlind =
      episode.some((fault) => touches([fault], ['store']) && !touches([fault], groups.shops)) ||
      keys.some(({ tookMs }) => tookMs >= slowUploadMs);
    const excuse =
      isBlind && episode.some((fault) => hasTrait(fault, 'old-counters'))
        ? 'images repeat keys while the store is away, rolled back or slow'
        : undefined;
    return [
      {
        promise: 2,
        text: `keys were issued twice: ${count}, such as ${duplicates.at(-1)}`,
        excuse,
      },
    ];
  }

  #checkOrders(episode: Episode, entries: readonly Entry[]): Finding[] {
    const findings: Finding[] = [];
    const isStoreRolledBack = episode.some(({ name }) => name === 'store-rolled-back');
    for (const entry of entries) {
      if (entry.kind === 'response' && entry.service === 'shop' && entry.wanted === 'shop')
        this.#orders.set(entry.order, { server: entry.server, atMs: entry.atMs });
      if (entry.kind !== 'shop-opened') continue;
      if (entry.integrity !== 'ok')
        findings.push({
          promise: 1,
          text: `the database on ${entry.host} is corrupt: ${entry.integrity}`,
        });
      const present = new Set(entry.orders);
      const lost = [...this.#orders.keys()].filter((order) => !present.has(order));
      const saved = lost.filter((order) => this.#savedOrders.has(order));
      const origins = lost.flatMap((order) => this.#orders.get(order) ?? []);
      const areRecent = origins.every(({ atMs }) => atMs > (entries[0]?.atMs ?? 0) - unsavedMsMax);
      const isExcused =
        areRecent && origins.every(({ server }) => mayMissFinalSave(episode, server));
      for (const [order, { server }] of this.#orders) {
        if (!present.has(order)) this.#orders.delete(order);
        else if (server !== entry.host) this.#savedOrders.add(order);
      }
      const rollbackExcuse =
        isStoreRolledBack && areRecent ? 'the store was rolled back' : undefined;
      if (saved.length > 0) {
        findings.push({
          promise: 1,
          text: `the shop started on ${entry.host} without saved orders: ${summarise(saved)}`,
          excuse: rollbackExcuse,
        });
      } else if (lost.length > 0) {
        const excuse = isExcused
          ? 'a machine that is lost or cut off loses the changes since its last save'
          : rollbackExcuse;
        findings.push({
          promise: 1,
          text: `the shop started on ${entry.host} without the latest orders: ${summarise(lost)}`,
          excuse,
        });
      }
    }
    return findings;
  }
}

/** Returns true if this shop's machine was lost, or cut off from the cluster or the store. */
function mayMissFinalSave(episode: Episode, server: string): boolean {
  const shop = server.replace('-copy', '');
  return episode.some((fault) => {
    if (!touches([fault], [shop]) || fault.name === 'link-slow') return false;
    if (hasTrait(fault, 'link')) return touches([fault], [...groups.servers, 'store']);
    if (fault.name === 'gone-for-good') return touches(episode, ['store']);
    // Without a cluster the lock expires, and the disk then delays the final save.
    if (fault.name === 'disk-frozen') return !listHealthyServices(episode).includes('cluster');
    return hasTrait(fault, 'abrupt');
  });
}

/**
 * Checks the writes that the backup returns for the time `atMs`. `present` are those that the cluster
 * still has.
 */
export function checkBackupAt(
  atMs: number,
  entries: readonly Entry[],
  present: ReadonlySet<string>,
  stored: ReadonlySet<string>,
): Finding[] {
  const writes = ofKind(entries, 'write').filter(({ id }) => present.has(id));
  const missing = writes.filter(
    (one) => one.atMs < atMs - backupTimeErrorMs && !stored.has(one.id),
  );
  // A client sends each write after the response to its previous one.
  const early = groups.clients
    .flatMap((client) =>
      writes.filter((one) => one.host === client && one.atMs > atMs + backupTimeErrorMs).slice(1),
    )
    .filter(({ id }) => stored.has(id));
  return Object.entries({ 'lacks earlier': missing, 'has later': early })
    .filter(([, found]) => found.length > 0)
    .map(([fault, found]) => ({
      promise: 1,
      text: `the backup at a time ${fault} writes: ${summarise(found.map((one) => `${one.id}, ${Math.round(Math.abs(one.atMs - atMs))} ms away`))}`,
    }));
}

function checkSessions(episode: Episode, entries: readonly Entry[]): Finding[] {
  if (mayLoseWrites(episode)) return [];
  return ofKind(entries, 'session').flatMap(({ isStaging, wrongResult }): Finding[] =>
    isStaging || wrongResult === null ? [] : [{ promise: 1, text: wrongResult }],
  );
}

/** A job runs at least once, and only a fault may repeat it. */
function checkRepeatedJobs(episode: Episode, entries: readonly Entry[]): Finding[] {
  if (episode.length > 0) return [];
  const runs = Map.groupBy(entries, (entry) => (entry.kind === 'job' ? entry.id : null));
  const repeated = [...runs].flatMap(([id, { length }]) => (id !== null && length > 1 ? id : []));
  return repeated.length === 0
    ? []
    : [{ promise: 2, text: `jobs ran twice without a fault: ${summarise(repeated)}` }];
}

function checkLocks(episode: Episode, entries: readonly Entry[]): Finding[] {
  const held = ofKind(entries, 'lock');
  const violations = findLockViolations(
    held.map((lock) => ({ ...lock, wroteAt: null, write: 'failed' })),
  );
  // Revisions, and so tokens, start again in a new cluster, and go back with the images of all servers.
  const repeatsTokens = episode.some(
    (fault) => hasTrait(fault, 'founds') || fault.name === 'images-replace',
  );
  return violations
    .filter((text) => !(repeatsTokens && text.includes('came after')))
    .slice(0, 1)
    .map((text) => ({ promise: 2, text }));
}

function checkSingleShop(episode: Episode, entries: readonly Entry[]): Finding[] {
  /** The instances in the order of their starts, with the time of their first overlap. */
  const overlapMsByInstance = new Map<string, number | null>();
  return ofKind(entries, 'shop-runs')
    .toSorted((a, b) => a.atMs - b.atMs)
    .flatMap(({ atMs, host, instance }): Finding[] => {
      if (!overlapMsByInstance.has(instance)) overlapMsByInstance.set(instance, null);
      if ([...overlapMsByInstance.keys()].at(-1) === instance) return [];
      const sinceMs = overlapMsByInstance.get(instance) ?? atMs;
      overlapMsByInstance.set(instance, sinceMs);
      const wasPaused = episode.some((fault) => fault.name === 'pause' && touches([fault], [host]));
      const excuse =
        wasPaused && atMs - sinceMs < staleLeaseMsMax
          ? 'a suspended machine runs its program for a moment when it resumes'
          : undefined;
      const text = `the shop on ${host} ran after its successor had started`;
      return [{ promise: 2, text, excuse }];
    });
}

function checkResponses(episode: Episode, entries: readonly Entry[]): Finding[] {
  const wrong = ofKind(entries, 'response').filter(({ service, wanted }) => service !== wanted);
  const listedMs = wrong.filter(({ wasListed }) => wasListed).map(({ atMs }) => atMs);
  const isOldLease =
    episode.some(({ name }) => name === 'port-taken') &&
    episode.some((fault) => hasTrait(fault, 'rewinds')) &&
    Math.max(...listedMs) - Math.min(...listedMs) < staleLeaseMsMax;
  const excuseIfListed = isOldLease
    ? 'on one machine, a registration that a rollback has revived counts until its lease ends'
    : undefined;
  return [true, false].flatMap((isKnown): Finding[] => {
    const found = wrong
      .filter(({ wasListed }) => wasListed === isKnown)
      .map(({ address, service, wanted }) => `one for ${wanted} at ${service} (${address})`);
    const excuse = isKnown
      ? excuseIfListed
      : 'a gateway cannot recognise a program before it sees its registration';
    return found.length === 0
      ? []
      : [{ promise: 3, text: `requests reached another service: ${summarise(found)}`, excuse }];
  });
}
