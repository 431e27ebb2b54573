// Performs requests through the client library, as an application would, and converts the
// responses.
import { decodeUtf8, noLease } from '../../src/base/index.ts';
import type {
  Client,
  Operation as ClientOperation,
  Event,
  FileContent,
  Lease,
} from '../../src/client/index.ts';
import { count, del, put, sendAlone } from '../../src/client/index.ts';
import type { Operation } from '../../src/core/tree/index.ts';
import type {
  ClientEvent,
  ClientHistory,
  ClientRequest,
  ClientResponse,
  ClientResult,
  LeaseHolder,
} from '../history.ts';
import { getTtl, toTransaction } from './commands.ts';

export const toObservedEvent = ({ kind, path, body, by, revision }: Event): ClientEvent => ({
  kind,
  path,
  body: decodeUtf8(body),
  revision,
  // The library of an earlier release does not report the author.
  ...(by !== undefined && { by }),
});

/** Converts an event, including the previous body. */
export const toEventWithPrevious = (event: Event): ClientEvent => ({
  ...toObservedEvent(event),
  previous: event.previous === null ? null : decodeUtf8(event.previous),
});

export type RequestContext = {
  readonly workload: string;
  readonly client: Client;
  readonly history: ClientHistory;
  /** The leases granted to this client, by id. */
  readonly leases: Map<number, Lease>;
  readonly signal: AbortSignal;
};

export async function performRequest(
  context: RequestContext,
  asked: ClientRequest,
): Promise<ClientResponse> {
  const { client, signal } = context;
  switch (asked.kind) {
    case 'set': {
      const { path, body, guard } = asked;
      const lease = getLeaseOption(context, asked);
      if (guard === -1 || guard === 0) {
        const options = { signal, ifAbsent: guard === 0, ...lease };
        return { kind: 'wrote', revision: await client.set(path, body, options) };
      }
      const operation = put(path, body, { unchangedSince: guard, ...lease });
      return { kind: 'wrote', revision: (await sendAlone(client, operation, { signal })).revision };
    }
    case 'delete': {
      const { path, guard } = asked;
      if (guard === -1) return { kind: 'wrote', revision: await client.delete(path, { signal }) };
      const operation = del(path, { unchangedSince: guard });
      return { kind: 'wrote', revision: (await sendAlone(client, operation, { signal })).revision };
    }
    case 'nop':
      return { kind: 'wrote', revision: await client.nop({ signal }) };
    case 'create': {
      const options = { signal, ...getLeaseOption(context, asked), ...getTtl(asked) };
      return {
        kind: 'created',
        ...(await client.createNumbered(asked.prefix, asked.body, options)),
      };
    }
    case 'count': {
      const { path, delta, guard } = asked;
      const { revision, value } = await (guard === -1
        ? client.count(path, delta, { signal })
        : sendAlone(client, count(path, delta, { unchangedSince: guard }), { signal }));
      return { kind: 'counted', value, revision };
    }
    case 'deleteTree':
      throw new TypeError('the library cannot send a single step of deleteTree');
    case 'transact':
      return transact(context, asked);
    case 'grant':
      return grant(context, asked);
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
      return { kind: 'revision', revision: await client.revision({ signal }) };
    case 'wait':
      return {
        kind: 'event',
        event: toObservedEvent(await client.wait(asked.glob, asked.from, { signal })),
      };
    default:
      return read(client, asked, { signal, ...freshness(asked) });
  }
}

/** Passes the lease by id or as an object, to exercise both forms. */
function getLeaseOption({ leases }: RequestContext, { lease = 0 }: { readonly lease?: number }) {
  if (lease === 0) return {};
  return { lease: (lease % 2 === 0 ? leases.get(lease) : undefined) ?? lease };
}

function freshness({ at, least }: { readonly at: number | null; readonly least?: number }) {
  if (least !== undefined) return least === 0 ? { local: true } : { atLeast: least };
  return at === null ? {} : { revision: at };
}

type ReadRequest = Extract<ClientRequest, { readonly kind: 'get' | 'stat' | 'list' | 'walk' }>;
type ReadOptions = Parameters<Client['read']>[1];

/** The remaining time is an estimate, which the model cannot predict. */
const toObservedFile = ({ leftMs: _, ...file }: FileContent) => ({
  ...file,
  body: decodeUtf8(file.body),
});

async function read(
  client: Client,
  asked: ReadRequest,
  options: ReadOptions,
): Promise<ClientResponse> {
  switch (asked.kind) {
    case 'get': {
      const { file, at } = await client.read(asked.path, options);
      return { kind: 'value', file: file && toObservedFile(file), state: at };
    }
    case 'stat':
      return toStatResponse(await client.stat(asked.path, options));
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
        files.push({ path, body: decodeUtf8(body), revision });
      }
      return { kind: 'files', files, ...(listing.at !== null && { state: listing.at }) };
    }
  }
}

function toStatResponse(stat: Awaited<ReturnType<Client['stat']>>): ClientResponse {
  if (stat === null) return { kind: 'stat', what: 'missing', revision: 0, count: 0 };
  return stat.kind === 'file'
    ? { kind: 'stat', what: 'file', revision: stat.revision, count: stat.size }
    : { kind: 'stat', what: 'directory', revision: 0, count: stat.count };
}

// Transactions

async function transact(
  { client, signal }: RequestContext,
  asked: Extract<ClientRequest, { kind: 'transact' }>,
): Promise<ClientResponse> {
  const { compares, ifTrue, ifFalse } = toTransaction(asked);
  const transaction = {
    compares,
    ifTrue: ifTrue.map(toClientOperation),
    ifFalse: ifFalse.map(toClientOperation),
  };
  const { succeeded, revision, results } = await client.transact(transaction, { signal });
  const operations = succeeded ? ifTrue : ifFalse;
  return {
    kind: 'decided',
    succeeded,
    revision,
    results: results.map((result, i) => toResult(operations[i]?.kind === 'get', result)),
  };
}

/** The library calls the guard of a write `rev`. */
const toClientOperation = (operation: Operation): ClientOperation => {
  const rev = 'guard' in operation ? operation.guard : -1;
  const named = { lease: noLease, rev, ...operation };
  return named;
};

type Result = Awaited<ReturnType<Client['transact']>>['results'][number];

function toResult(isRead: boolean, result: Result): ClientResult {
  if (isRead) {
    if (result === null || !('body' in result)) return { kind: 'read', file: null };
    const { body, revision, created, lease } = result;
    return { kind: 'read', file: { body: decodeUtf8(body), revision, created, lease } };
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
  { client, workload, history, leases, signal }: RequestContext,
  { lengthMs, keep = false }: Extract<ClientRequest, { kind: 'grant' }>,
): Promise<ClientResponse> {
  const lease = await client.grant(lengthMs, { keep, signal });
  leases.set(lease.id, lease);
  registerHolder(history, workload, lease);
  return { kind: 'granted', lease: lease.id };
}

/** Registers a lease holder whose deadline is the one that the library reports. */
export function registerHolder(
  history: ClientHistory,
  workload: string,
  lease: Lease,
): LeaseHolder {
  const { id, lengthMs } = lease;
  let last: ReturnType<LeaseHolder['getLastRenewal']> = null;
  const holder: LeaseHolder = {
    workload,
    lease: id,
    lengthMs,
    grantedAtMs: history.nowMs,
    // Client clocks run at the rate of simulated time.
    getLastRenewal: () => {
      const leftMs = lease.leftMs();
      if (leftMs > 0)
        last = { sentAtMs: history.nowMs - (lengthMs - leftMs), validForMs: lengthMs };
      return last;
    },
  };
  history.holdersByLease.set(id, holder);
  holder.getLastRenewal();
  return holder;
}
