// An independent record of the etcd store after each committed entry. It is built from the events
// of the tree, and shares no code with the etcd index.
import { decodeUtf8, must } from '../../src/base/index.ts';
import { etcdPathToKey } from '../../src/core/paths/index.ts';
import type { Event } from '../../src/core/tree/index.ts';
import type { ReplayedEntry } from '../checkers/commands.ts';
import { parseQuotaFile, parseQuotaPath, type QuotaMaximums } from '../checkers/naive/quotas.ts';
import type { ModelKey } from './format.ts';

/** `kv` has version 0 for a delete. */
export type ModelChange = { readonly kv: ModelKey; readonly previous: ModelKey | null };

/** The store after an entry that changed it. */
export type EtcdStoreState = {
  /** When any node first applied the entry. */
  readonly appliedAtMs: number;
  /** `cluster` if no etcd client requested the entry. */
  readonly cause: 'client' | 'expiry' | 'cluster';
  readonly revision: number;
  readonly compactRevision: number;
  readonly keys: ReadonlyMap<string, ModelKey>;
  readonly leases: ReadonlySet<bigint>;
  readonly changes: readonly ModelChange[];
  /** The quotas of /etcd and the directories below it. */
  readonly quotas: readonly QuotaMaximums[];
};

/** Writes or, if `value` is `null`, deletes a key. Returns `null` for a delete of a missing key. */
export function writeKey(
  keys: Map<string, ModelKey>,
  { key, value, lease }: Pick<ModelKey, 'key' | 'lease'> & { readonly value: string | null },
  modRevision: number,
): ModelChange | null {
  const previous = keys.get(key) ?? null;
  if (value === null) {
    const kv = { key, value: '', createRevision: 0, modRevision, version: 0, lease: 0n };
    return keys.delete(key) ? { kv, previous } : null;
  }
  const createRevision = previous?.createRevision ?? modRevision;
  const version = (previous?.version ?? 0) + 1;
  const kv = { key, value, createRevision, modRevision, version, lease };
  keys.set(key, kv);
  return { kv, previous };
}

function applyQuotaEvent(quotas: readonly QuotaMaximums[], event: Event): readonly QuotaMaximums[] {
  const directory = parseQuotaPath(event.path);
  if (!`${directory}/`.startsWith('/etcd/')) return quotas;
  const others = quotas.filter(({ path }) => path !== directory);
  return event.kind === 'set' ? [...others, ...parseQuotaFile(event.path, event)] : others;
}

export class EtcdTimeline {
  readonly states: EtcdStoreState[] = [
    {
      ...{
        appliedAtMs: Number.NEGATIVE_INFINITY,
        cause: 'cluster',
        revision: 1,
        compactRevision: 0,
      },
      ...{ keys: new Map(), leases: new Set(), changes: [], quotas: [] },
    },
  ];
  /** The etcd ids of the current leases, by their ids in the tree. */
  readonly #etcdIdsByLease = new Map<number, bigint>();

  get latest(): EtcdStoreState {
    return must(this.states.at(-1), 'the timeline must have a first moment');
  }

  /** @param compactRevision  is taken from the real index, which decides on automatic compactions. */
  add(entry: ReplayedEntry, appliedAtMs: number, compactRevision: number): void {
    const before = this.latest;
    const keys = new Map(before.keys);
    const changes = entry.events.flatMap((event) => this.#applyEvent(keys, event) ?? []);
    this.#applyLeaseChanges(entry);
    const quotas = entry.events.reduce(applyQuotaEvent, before.quotas);
    const isSame =
      compactRevision === before.compactRevision &&
      changes.length === 0 &&
      quotas === before.quotas;
    if (isSame && this.#etcdIdsByLease.size === before.leases.size) return;
    const command = entry.envelope?.command;
    const isOperator =
      quotas !== before.quotas ||
      (command?.kind === 'etcd' && command.action.kind === 'setHistoryLimit');
    // A rejected request can trigger an overdue automatic compaction, but has no effect of its own.
    const isRejected = entry.reply?.kind === 'etcd' && entry.reply.outcome.kind === 'rejected';
    const isAutomatic = isOperator || (isRejected && changes.length === 0);
    const cause = command?.kind === 'expire' ? 'expiry' : isAutomatic ? 'cluster' : 'client';
    const revision = before.revision + (changes.length > 0 ? 1 : 0);
    const leases = new Set(this.#etcdIdsByLease.values());
    this.states.push({
      appliedAtMs,
      cause,
      revision,
      compactRevision,
      keys,
      leases,
      changes,
      quotas,
    });
  }

  /** Returns the position of the last moment before `ms`. */
  findPositionBefore(ms: number): number {
    return this.states.findLastIndex(({ appliedAtMs }) => appliedAtMs < ms);
  }

  /** Returns the position of the last moment that a client can know of at `ms`. */
  findPositionKnownAt(ms: number): number {
    return this.states.findLastIndex(({ appliedAtMs }) => appliedAtMs <= ms);
  }

  at(position: number): EtcdStoreState {
    return must(this.states[position], 'the position must be in the timeline');
  }

  keysAt(revision: number): EtcdStoreState['keys'] {
    const moment = this.states.find((each) => each.revision === revision);
    return must(moment, 'every revision must have a moment').keys;
  }

  #applyEvent(keys: Map<string, ModelKey>, { kind, path, body, lease }: Event): ModelChange | null {
    const key = path.startsWith('/etcd/') ? etcdPathToKey(path) : null;
    if (key === null) return null;
    const value = kind === 'set' ? decodeUtf8(body) : null;
    const write = { key, value, lease: this.#etcdIdsByLease.get(lease) ?? 0n };
    return writeKey(keys, write, this.latest.revision + 1);
  }

  #applyLeaseChanges({ envelope, reply }: ReplayedEntry): void {
    const outcome = reply?.kind === 'etcd' ? reply.outcome : null;
    if (outcome?.kind === 'granted') this.#etcdIdsByLease.set(outcome.lease, outcome.id);
    if (outcome?.kind === 'revoked') this.#etcdIdsByLease.delete(outcome.lease);
    if (envelope?.command.kind !== 'expire' || reply?.kind !== 'applied') return;
    for (const lease of envelope.command.leases) this.#etcdIdsByLease.delete(lease);
  }
}
