import { estimatePurpose } from '../../base/index.ts';
import { sizeOfConfigFiles, sizeOfConfigProgram } from './config.ts';
import type { NativeReply } from './replies.ts';
import type { NativeCompare, NativeEvent, NativeFile, NativeOperation } from './types.ts';

const overheadBytes = 32;

/** Estimates the encoded size of a reply, accurately enough to limit the size of a batch. */
export function sizeHint(reply: NativeReply): number {
  switch (reply.kind) {
    case 'value':
      return overheadBytes + reply.body.length;
    case 'event':
      return overheadBytes + eventSize(reply.event);
    case 'events':
      return reply.events.reduce((sum, event) => sum + eventSize(event), overheadBytes);
    case 'files':
      return overheadBytes + sizeOfFiles(reply.files);
    case 'names':
      return reply.names.reduce((sum, name) => sum + name.length + 2, overheadBytes);
    case 'leaseFiles':
      return reply.paths.reduce((sum, path) => sum + path.length + 2, overheadBytes);
    case 'quotas':
      return reply.quotas.reduce(
        (sum, { path }) => sum + overheadBytes + path.length,
        overheadBytes,
      );
    case 'leaseList':
      return reply.leases.reduce(
        (sum, one) => sum + 100 + (one.firstPath?.length ?? 0),
        overheadBytes,
      );
    case 'usage':
      return reply.entries.reduce(
        (sum, { path }) => sum + overheadBytes + path.length,
        overheadBytes,
      );
    case 'lostValues':
      return reply.values.reduce(
        (sum, { path }) => sum + overheadBytes + path.length,
        overheadBytes + reply.pending.join().length,
      );
    case 'history':
      return reply.changes.reduce(
        (sum, { path, previous, source }) =>
          sum +
          3 * overheadBytes +
          estimatePurpose(source?.purpose) +
          path.length +
          (previous?.body?.length ?? 0),
        overheadBytes,
      );
    case 'leases':
      return overheadBytes + reply.leftMs.length * 5;
    case 'decided':
      return reply.results.reduce(
        (sum, result) => sum + (result.kind === 'read' ? (result.file?.body.length ?? 0) : 0),
        overheadBytes + reply.results.length * overheadBytes,
      );
    case 'entries':
      return reply.entries.reduce((sum, entry) => sum + entry.length + 5, 4 * overheadBytes);
    case 'piece':
      return 4 * overheadBytes + (reply.meta?.length ?? 0) + reply.bytes.length;
    case 'relayed':
      return overheadBytes + reply.reply.length;
    case 'created':
      return overheadBytes + reply.path.length;
    case 'health':
      return overheadBytes + 80 * reply.health.members.length + 200 * reply.health.alarms.length;
    case 'connections':
      return overheadBytes + 100 * reply.connections.length;
    case 'configProbe':
      return overheadBytes + sizeOfConfigFiles(reply.files);
    case 'configSurvey':
      return reply.programs.reduce((sum, one) => sum + sizeOfConfigProgram(one), overheadBytes);
    case 'error':
      return overheadBytes + reply.detail.length;
    default:
      return overheadBytes;
  }
}

/** Returns the total size of the paths and bodies in a transaction, which the cluster limits. */
export const transactionBytes = (parts: readonly (NativeCompare | NativeOperation)[]): number =>
  parts.reduce((sum, part) => {
    const path = part.kind === 'create' ? part.prefix : part.path;
    return sum + path.length + ('body' in part ? part.body.length : 0);
  }, 0);

function sizeOfFiles(files: readonly NativeFile[]): number {
  let bytes = 0;
  for (const { body, by, path } of files) {
    const authorBytes = by ? by.name.length + by.address.length : 0;
    bytes += overheadBytes + body.length + path.length + authorBytes;
  }
  return bytes;
}

const eventSize = ({ body, path, previous }: NativeEvent): number =>
  body.length + path.length + (previous?.length ?? 0);
