// The native requests that the web port serves. This list is a security boundary: the port is read-only
// without --web-edit, and never changes the members or reads the log, whatever the account may do.

import { ClusterError } from '../../../base/index.ts';
import type { NativeRequest } from '../../../protocol/native/index.ts';

/** Returns `null` for a request that no page needs. A new kind of request is one of those. */
function classify(request: NativeRequest): 'reading' | 'editing' | null {
  switch (request.kind) {
    case 'get':
    case 'stat':
    case 'list':
    case 'walk':
    case 'history':
    case 'watch':
    case 'lease':
    case 'leaseList':
    case 'quotas':
    case 'usage':
    case 'rev':
    case 'health':
    case 'connections':
    case 'credit':
    case 'cancel':
    case 'ping':
      return 'reading';
    case 'set':
    case 'delete':
    case 'transact':
    case 'grant':
    case 'revoke':
      return 'editing';
    case 'keepAlive':
      return request.renew ? 'editing' : 'reading';
    case 'surveyConfig':
      // Only nodes pass a survey on, and that skips the checks of its paths.
      if (request.hopsLeft !== null) return null;
      return request.isOffer ? 'editing' : 'reading';
    default:
      return null;
  }
}

/** Returns the refusal of a request, or `null` if only the account's permissions decide. */
export function checkPageRequest(
  request: NativeRequest,
  allowsEditing: boolean,
): ClusterError | null {
  const use = classify(request);
  if (use === 'reading' || (use === 'editing' && allowsEditing)) return null;
  const reason =
    use === null
      ? `the web view does not serve the request "${request.kind}"; use the node's --listen port`
      : 'the web view is read-only; to edit, start the node with --web-edit';
  return new ClusterError('ERR_ACCESS_DENIED', `permission denied: ${reason}`);
}
