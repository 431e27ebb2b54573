import type { Entry } from '../core/raft/index.ts';
import type { Change } from '../core/tree/index.ts';
import { decodeEnvelope } from './command.ts';

/** A log entry as the tree takes it in. */
export function changeOf(entry: Entry): Change {
  const { index, term, time } = entry;
  switch (entry.kind) {
    case 'noop':
      return { index, term, time, body: { kind: 'nothing' } };
    case 'membership':
      return { index, term, time, body: { kind: 'membership', membership: entry.membership } };
    case 'command':
      return {
        index,
        term,
        time,
        body: { kind: 'command', envelope: decodeEnvelope(entry.bytes) },
      };
  }
}
