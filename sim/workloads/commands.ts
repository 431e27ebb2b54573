import {
  createKeyGetter,
  decodeUtf8,
  fileLeaseWindow,
  type LeaseId,
  utf8,
} from '../../src/base/index.ts';
import { type Path, parsePath } from '../../src/core/paths/index.ts';
import type { Command, Compare, Operation, Reply, Write } from '../../src/core/tree/index.ts';
import type {
  ClientRequest,
  ClientResponse,
  ClientResult,
  RequestedCompare,
  RequestedOperation,
  RequestedWrite,
} from '../history.ts';

/**
 * Converts a request to the command in its log entry. Returns `null` if the request is not a
 * command.
 */
export function requestToCommand(asked: ClientRequest): Command | null {
  switch (asked.kind) {
    case 'set':
    case 'delete':
    case 'create':
    case 'count':
      return toWrite(asked);
    case 'nop':
      return asked;
    case 'deleteTree':
      return { ...asked, path: toPath(asked.path), from: toPath(asked.from) };
    case 'transact':
      return toTransaction(asked);
    case 'grant': {
      const window = asked.isForOneFile ? fileLeaseWindow : 0;
      return { kind: 'grant', lengthMs: asked.lengthMs, window };
    }
    case 'revoke':
      return { kind: 'revoke', lease: asked.lease as LeaseId };
    case 'keys': {
      const { form, count, random } = asked;
      const begins = { start: null, skip: null, begin: null };
      return { kind: 'takeKeys', space: form, form, count, random, ...begins };
    }
    default:
      return null;
  }
}

export const toTransaction = (asked: Extract<ClientRequest, { kind: 'transact' }>) => ({
  kind: 'transaction' as const,
  compares: asked.compares.map(toCompare),
  ifTrue: asked.ifTrue.map(toOperation),
  ifFalse: asked.ifFalse.map(toOperation),
});

function toPath(text: string): Path {
  const path = parsePath(text);
  if (path === null) throw new TypeError(`a workload used an invalid path: ${text}`);
  return path;
}

export const getTtl = ({ ttlMs }: { readonly ttlMs?: number }): { ttlMs?: number } =>
  ttlMs === undefined ? {} : { ttlMs };

function toWrite(asked: RequestedWrite): Write {
  switch (asked.kind) {
    case 'set': {
      const lease = (asked.lease ?? 0) as LeaseId;
      const { guard } = asked;
      return {
        kind: 'set',
        path: toPath(asked.path),
        body: utf8(asked.body),
        guard,
        lease,
        ...getTtl(asked),
      };
    }
    case 'delete':
      return { kind: 'delete', path: toPath(asked.path), guard: asked.guard };
    case 'create': {
      const lease = (asked.lease ?? 0) as LeaseId;
      return {
        kind: 'create',
        prefix: asked.prefix,
        body: utf8(asked.body),
        lease,
        ...getTtl(asked),
      };
    }
    case 'count':
      return { ...asked, path: toPath(asked.path) };
  }
}

const toOperation = (asked: RequestedOperation): Operation =>
  asked.kind === 'get' ? { kind: 'get', path: toPath(asked.path) } : toWrite(asked);

function toCompare(asked: RequestedCompare): Compare {
  const path = toPath(asked.path);
  switch (asked.kind) {
    case 'value':
      return { ...asked, path, body: utf8(asked.body) };
    case 'lease':
      return { ...asked, path, lease: asked.lease as LeaseId };
    default:
      return { ...asked, path };
  }
}

/** Converts a reply to the response that the client sees. */
export function replyToResponse(asked: ClientRequest, reply: Reply): ClientResponse {
  const { revision } = reply;
  switch (reply.kind) {
    case 'refused':
      return { kind: 'refused', code: reply.code };
    case 'counted':
      return { kind: 'counted', value: reply.value, revision };
    case 'deleted':
      return { kind: 'deleted', count: reply.count, revision };
    case 'granted':
      return { kind: 'granted', lease: reply.lease };
    case 'decided': {
      const { succeeded } = reply;
      return { kind: 'decided', succeeded, revision, results: reply.results.map(toResult) };
    }
    case 'keys':
      return {
        kind: 'keys',
        keys: Array.from({ length: reply.count }, (_, i) => createKeyGetter(reply)(i)),
      };
    case 'enqueued':
    case 'etcd':
    case 'applied':
      if (asked.kind === 'revoke') return { kind: 'ended' };
      if (asked.kind !== 'create') return { kind: 'wrote', revision };
      return {
        kind: 'created',
        path: `${asked.prefix}${`${revision}`.padStart(16, '0')}`,
        revision,
      };
  }
}

function toResult(result: Extract<Reply, { kind: 'decided' }>['results'][number]): ClientResult {
  if (result.kind !== 'read') return result;
  const { file } = result;
  if (file === null) return { kind: 'read', file };
  const { body, changed, created, lease } = file;
  return { kind: 'read', file: { body: decodeUtf8(body), revision: changed, created, lease } };
}
