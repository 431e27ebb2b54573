import { limits } from '../../../base/index.ts';
import { compileGlob, type Path } from '../../../core/paths/index.ts';
import { fileAt, isForOneFile, leaseKey, type View } from '../../../core/tree/index.ts';
import { writtenByText } from '../../../protocol/native/index.ts';
import type { ClientNode } from '../../node/index.ts';
import type { FileCard, FilePast } from './messages.ts';

/** A safe number of arguments for one function call. */
const pieceBytes = 8192;

/**
 * Encodes each byte as one character, which takes about as much space in JSON as the bytes
 * themselves.
 */
function charactersOf(bytes: Uint8Array): string {
  let text = '';
  for (let at = 0; at < bytes.length; at += pieceBytes) {
    text += String.fromCharCode(...bytes.subarray(at, at + pieceBytes));
  }
  return text;
}

/** Builds the details that a page shows for one file. */
export function fileCardOf(view: View, path: Path): FileCard {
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
      body: charactersOf(body.subarray(0, limits.webBodyBytesMax)),
      bytes: body.length,
      created,
      changed,
      by: by && writtenByText({ ...by, time: wallSeconds * 1000 }),
      lease:
        lease === undefined
          ? null
          : {
              id: lease.id,
              lengthMs: lease.lengthMs,
              files: lease.files.size,
              isSession: lease.session !== null && !isForOneFile(lease),
            },
    },
  };
}

/** Returns a file's most recent changes from the node's history. */
export function filePastOf(node: ClientNode, path: Path): FilePast {
  const { revision } = node.view();
  const oldest = node.oldestRevision();
  const since = Math.max(oldest, revision - limits.webPastRevisions + 1, 1);
  const glob = compileGlob(path);
  const events: FilePast['events'][number][] = [];
  for (let next = since; glob !== null && next <= revision; ) {
    const past = node.pastEvent(glob, next as typeof revision, revision - next + 1);
    if (past.kind === 'compacted') break;
    if (past.kind === 'none') {
      next = past.next;
      continue;
    }
    const { kind, body } = past.event;
    events.push({ kind, revision: past.event.revision, bytes: body.length });
    next = past.event.revision + 1;
  }
  return { kind: 'past', path, events: events.slice(-limits.webPastEvents).reverse(), since };
}
