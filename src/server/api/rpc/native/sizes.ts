// The memory of native requests and replies.
import { estimatePurpose, limits } from '../../../../base/index.ts';
import { parsePath } from '../../../../core/paths/index.ts';
import { bodyLength, type Operation } from '../../../../core/tree/index.ts';
import {
  type NativeOperation,
  type NativeReply,
  type NativeRequest,
  sizeHint,
  sizeOfConfigFiles,
  transactionBytes,
} from '../../../../protocol/native/index.ts';
import type { ClientNode } from '../../../node/index.ts';
import { estimates } from '../memory/estimates.ts';

/** Returns the memory that a request holds while it is in flight. */
export const estimateNativeRequest = (request: NativeRequest, node: ClientNode): number =>
  estimates.request +
  estimatePayload(request, node) +
  ('purpose' in request ? estimatePurpose(request.purpose) : 0);

function estimatePayload(request: NativeRequest, node: ClientNode): number {
  switch (request.kind) {
    case 'get':
    case 'stat':
      return request.path.length;
    case 'delete':
    case 'deleteTree':
    case 'count':
    case 'expiringCount':
      return estimates.writtenByte * request.path.length;
    case 'set':
      return estimates.writtenByte * (request.path.length + request.body.length);
    case 'create':
    case 'enqueue':
      return estimates.writtenByte * (request.prefix.length + request.body.length);
    case 'list':
    case 'usage':
      return request.path.length + (request.after?.length ?? 0);
    case 'walk':
      return request.glob.length + (request.after?.length ?? 0);
    case 'history':
    case 'wait':
    case 'watch':
      return request.glob.length;
    case 'revoke':
      return request.path?.length ?? 0;
    case 'keepAlive':
      return 16 * Math.min(request.leases.length, limits.keepAliveLeasesMax);
    case 'surveyConfig':
      return estimates.writtenByte * sizeOfConfigFiles(request.files);
    case 'relay':
      return estimates.writtenByte * request.command.length;
    case 'transact': {
      const { compares, ifTrue, ifFalse } = request;
      const count = compares.length + ifTrue.length + ifFalse.length;
      // Such a request was not decoded completely, and is rejected.
      if (count > limits.requestItemsMax) return 0;
      const operations = [...ifTrue, ...ifFalse];
      const bytes =
        estimates.writtenByte * (transactionBytes(compares) + transactionBytes(operations));
      return count * estimates.responseItem + bytes + estimateValuesRead(operations, node);
    }
    default:
      return 0;
  }
}

/** Returns the size of the values that a transaction would return if it were applied now. */
export function estimateValuesRead(
  operations: readonly (NativeOperation | Operation)[],
  node: ClientNode,
): number {
  let bytes = 0;
  for (const operation of operations) {
    const path = operation.kind === 'get' ? parsePath(operation.path) : null;
    if (path !== null) bytes += bodyLength(node.view().files.get(path));
  }
  return Math.min(bytes, limits.transactionBytesMax);
}

/** Returns the memory of a reply until it is encoded. */
export function estimateReply(reply: NativeReply): number {
  let itemCount = 1;
  if (reply.kind === 'events') itemCount += reply.events.length;
  else if (reply.kind === 'files') itemCount += reply.files.length;
  else if (reply.kind === 'history')
    itemCount +=
      reply.changes.length + (reply.busy?.gaps.length ?? 0) + (reply.busy?.writes.length ?? 0);
  else if (reply.kind === 'decided') itemCount += reply.results.length;
  else if (reply.kind === 'connections') itemCount += reply.connections.length;
  else if (reply.kind === 'lostValues') itemCount += reply.values.length;
  else if (reply.kind === 'configSurvey') itemCount += reply.programs.length;
  return itemCount * estimates.responseItem + sizeHint(reply);
}

/** Returns the memory of a scan with an almost complete page. */
export function estimateNativeScan(request: NativeRequest): number {
  if (request.kind === 'get' || request.kind === 'stat') return estimates.scan;
  const count = Math.min('limit' in request ? request.limit : Infinity, limits.pageEntriesMax);
  const pathBytes = Math.min(count * limits.pathBytesMax, limits.batchBytesMax);
  return estimates.scan + count * estimates.responseItem + pathBytes;
}
