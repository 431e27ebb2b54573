import { decodeUtf8, unreachable } from '../../../src/base/index.ts';
import type { Event, OperationResult, Reply } from '../../../src/core/tree/index.ts';

/** Formats an event for scenarios and the simulator, for example `event set /a @3`. */
export const describeEvent = ({ kind, path, revision }: Event): string =>
  `event ${kind} ${path} @${revision}`;

/** Formats a reply, for example `applied revision=3` or `refused ERR_REV_MISMATCH revision=3`. */
export function describeReply(reply: Reply): string {
  const { kind, revision } = reply;
  switch (kind) {
    case 'applied':
      return `applied revision=${revision}`;
    case 'counted':
      return `counted ${reply.value} revision=${revision}`;
    case 'granted':
      return `granted ${reply.lease} revision=${revision}`;
    case 'enqueued':
      return `enqueued ${reply.lease} after ${reply.previous} revision=${revision}`;
    case 'decided':
      return `decided ${reply.succeeded ? 'then' : 'else'} [${reply.results.map(describeResult).join(' ')}] revision=${revision}`;
    case 'deleted':
      return `deleted ${reply.count} kept=${reply.kept} next=${reply.next ?? 'none'} revision=${revision}`;
    case 'keys':
      return `${reply.count} keys ${reply.form} from ${reply.first} revision=${revision}`;
    case 'etcd': {
      const { outcome, etcdRevision } = reply;
      const what = outcome.kind === 'rejected' ? `rejected ${outcome.reason}` : outcome.kind;
      return `etcd ${what} etcdRevision=${etcdRevision} revision=${revision}`;
    }
    case 'refused':
      return `refused ${reply.code} revision=${revision}`;
    default:
      return unreachable(kind);
  }
}

function describeResult(result: OperationResult): string {
  if (result.kind === 'written') return `@${result.revision}`;
  if (result.kind === 'counted') return `${result.value}@${result.revision}`;
  return result.file === null
    ? 'missing'
    : `${decodeUtf8(result.file.body)}@${result.file.changed}`;
}
