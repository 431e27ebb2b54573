import type { Entry } from '../core/raft/index.ts';
import type { Change } from '../core/tree/index.ts';
import { decodeEnvelope } from './command.ts';

/** Converts a log entry to the change that the tree applies. */
export function toChange(entry: Entry): Change {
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
