import { limits, noLease } from '../../../base/index.ts';
import type { Path } from '../../../core/paths/index.ts';
import { fileAt, isSingleFileLease, leaseKey, type View } from '../../../core/tree/index.ts';
import { formatWrittenBy } from '../../../protocol/native/index.ts';
import type { FileCard } from './messages.ts';

/** A safe number of arguments for one function call. */
const chunkBytes = 8192;

/**
 * Encodes each byte as one character, which takes about as much space in JSON as the bytes
 * themselves.
 */
function toBinaryString(bytes: Uint8Array): string {
  let text = '';
  for (let at = 0; at < bytes.length; at += chunkBytes) {
    text += String.fromCharCode(...bytes.subarray(at, at + chunkBytes));
  }
  return text;
}

/** Builds the details that a page shows for one file. */
export function createFileCard(view: View, path: Path): FileCard {
  const { revision } = view;
  const file = fileAt(view, path);
  if (file === null) return { kind: 'file', path, revision, file: null };
  const { body, by, created, changed, wallSeconds } = file;
  const lease = view.leases.get(leaseKey(file.lease));
  return {
    kind: 'file',
    path,
    revision,
    file: {
      body: toBinaryString(body.subarray(0, limits.webBodyBytesMax)),
      bytes: body.length,
      created,
      changed,
      by: by && formatWrittenBy({ ...by, time: wallSeconds * 1000 }),
      hasForeignLease: file.lease !== noLease && lease === undefined,
      lease:
        lease === undefined
          ? null
          : {
              id: lease.id,
              lengthMs: lease.lengthMs,
              files: lease.files.size,
              isSession: lease.session !== null && !isSingleFileLease(lease),
            },
    },
  };
}
