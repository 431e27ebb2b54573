// Performs requests through the client library, as an application would, and converts the
// responses.
import { noLease, textOf } from '../../base/index.ts';
import type { Client, Operation as ClientOperation, Event, Lease } from '../../client/index.ts';
import type { Operation } from '../../core/tree/index.ts';
import type { Asked, History, Holder, Shown, Told, ToldResult } from '../history.ts';
import { transactionOf } from './commands.ts';

export const shown = ({ kind, path, body, by, revision }: Event): Shown => ({
  kind,
  path,
  body: textOf(body),
  revision,
  // The library of an earlier release does not report the author.
  ...(by !== undefined && { by }),
});

/** Converts an event, including the previous body. */
export const shownWithPrevious = (event: Event): Shown => ({
  ...shown(event),
  previous: event.previous === null ? null : textOf(event.previous),
});

export type Asking = {
  readonly workload: string;
  readonly client: Client;
  readonly history: History;
  /** The leases granted to this client, by id. */
  readonly leases: Map<number, Lease>;
  readonly signal: AbortSignal;
};

export async function ask(asking: Asking, asked: Asked): Promise<Told> {
  const { client, signal } = asking;
  switch (asked.kind) {
    case 'set': {
      const { path, body, guard } = asked;
      const revision = await client.set(path, body, guard, { signal, ...leaseOf(asking, asked) });
      return { kind: 'wrote', revision };
    }
    case 'delete':
      return { kind: 'wrote', revision: await client.delete(asked.path, asked.guard, { signal }) };
    case 'nop':
      return { kind: 'wrote', revision: await client.nop({ signal }) };
    case 'create': {
      const options = { signal, ...leaseOf(asking, asked) };
      return { kind: 'created', ...(await client.create(asked.prefix, asked.body, options)) };
    }
    case 'count': {
      const { path, delta, guard } = asked;
      return { kind: 'counted', ...(await client.count(path, delta, { guard, signal })) };
    }
    case 'transact':
      return transact(asking, asked);
    case 'grant':
      return grant(asking, asked);
    case 'revoke':
      await client.revoke(asked.lease, { signal });
      return { kind: 'ended' };
    case 'renew': {
      const { lease, isQuestion } = asked;
      if (!isQuestion) return { kind: 'left', leftMs: await client.renew(lease, { signal }) };
      const report = await client.lease(lease, { signal });
      return { kind: 'left', leftMs: report?.leftMs ?? null };
    }
    case 'keys': {
      const { count, form } = asked;
      return { kind: 'keys', keys: await client.keys(form, { form }).take(count, { signal }) };
    }
    case 'rev':
      return { kind: 'revision', revision: await client.rev({ signal }) };
    case 'wait':
      return { kind: 'event', event: shown(await client.wait(asked.glob, asked.from, { signal })) };
    default:
      return look(client, asked, { signal, ...freshness(asked) });
  }
}

/** Passes the lease by id or as an object, to exercise both forms. */
function leaseOf({ leases }: Asking, { lease = 0 }: { readonly lease?: number }) {
  if (lease === 0) return {};
  return { lease: (lease % 2 === 0 ? leases.get(lease) : undefined) ?? lease };
}

function freshness({ at, least }: { readonly at: number | null; readonly least?: number }) {
  if (least !== undefined) return least === 0 ? { local: true } : { atLeast: least };
  return at === null ? {} : { revision: at };
}

type Looking = Extract<Asked, { readonly kind: 'get' | 'stat' | 'list' | 'walk' }>;
type LookOptions = Parameters<Client['read']>[1];

async function look(client: Client, asked: Looking, options: LookOptions): Promise<Told> {
  switch (asked.kind) {
    case 'get': {
      const { file, at } = await client.read(asked.path, options);
      return { kind: 'value', file: file && { ...file, body: textOf(file.body) }, state: at };
    }
    case 'stat':
      return statOf(await client.stat(asked.path, options));
    case 'list': {
      const names: string[] = [];
      const listing = client.list(asked.path, options);
      for await (const name of listing) names.push(name);
      return { kind: 'names', names, ...(listing.at !== null && { state: listing.at }) };
    }
    case 'walk': {
      const files: { path: string; body: string; revision: number }[] = [];
      const listing = client.walk(asked.glob, options);
      for await (const { path, body, revision } of listing) {
        files.push({ path, body: textOf(body), revision });
      }
      return { kind: 'files', files, ...(listing.at !== null && { state: listing.at }) };
    }
  }
}

function statOf(stat: Awaited<ReturnType<Client['stat']>>): Told {
  if (stat === null) return { kind: 'stat', what: 'missing', revision: 0, count: 0 };
  return stat.kind === 'file'
    ? { kind: 'stat', what: 'file', revision: stat.revision, count: stat.size }
    : { kind: 'stat', what: 'directory', revision: 0, count: stat.count };
}

// Transactions

async function transact(
  { client, signal }: Asking,
  asked: Extract<Asked, { kind: 'transact' }>,
): Promise<Told> {
  const { compares, ifTrue, ifFalse } = transactionOf(asked);
  const transaction = {
    compares,
    ifTrue: ifTrue.map(operationOf),
    ifFalse: ifFalse.map(operationOf),
  };
  const { succeeded, revision, results } = await client.transact(transaction, { signal });
  const operations = succeeded ? ifTrue : ifFalse;
  return {
    kind: 'decided',
    succeeded,
    revision,
    results: results.map((result, i) => resultOf(operations[i]?.kind === 'get', result)),
  };
}

/** The library calls the guard of a write `rev`. */
const operationOf = (operation: Operation): ClientOperation => {
  const rev = 'guard' in operation ? operation.guard : -1;
  const named = { lease: noLease, rev, ...operation };
  return named;
};

type Result = Awaited<ReturnType<Client['transact']>>['results'][number];

function resultOf(isRead: boolean, result: Result): ToldResult {
  if (isRead) {
    if (result === null || !('body' in result)) return { kind: 'read', file: null };
    const { body, revision, created, lease } = result;
    return { kind: 'read', file: { body: textOf(body), revision, created, lease } };
  }
  if (result === null || 'body' in result)
    throw new TypeError('the result of a write has no revision');
  const { revision } = result;
  return 'value' in result
    ? { kind: 'counted', revision, value: result.value }
    : { kind: 'written', revision };
}

// Leases

async function grant(
  { client, workload, history, leases, signal }: Asking,
  { lengthMs, keep = false }: Extract<Asked, { kind: 'grant' }>,
): Promise<Told> {
  const lease = await client.grant(lengthMs, { keep, signal });
  leases.set(lease.id, lease);
  holderOf(history, workload, lease);
  return { kind: 'granted', lease: lease.id };
}

/** Registers a lease holder whose deadline is the one that the library reports. */
export function holderOf(history: History, workload: string, lease: Lease): Holder {
  const { id, lengthMs } = lease;
  let last: ReturnType<Holder['sign']> = null;
  const holder: Holder = {
    workload,
    lease: id,
    lengthMs,
    grantedMs: history.nowMs,
    // Client clocks run at the rate of simulated time.
    sign: () => {
      const leftMs = lease.leftMs();
      if (leftMs > 0) last = { sentMs: history.nowMs - (lengthMs - leftMs), holdsMs: lengthMs };
      return last;
    },
  };
  history.holders.set(id, holder);
  holder.sign();
  return holder;
}
