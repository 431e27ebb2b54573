import { bootNumber, nodeId, noSession } from '../../src/base/index.ts';
import { type Command, type CommandEnvelope, noAuthorship } from '../../src/core/tree/index.ts';

/** Wraps a command as the log stores it: the `n`th from node A, with no session or author. */
export const envelopeOf = (command: Command, n = 1): CommandEnvelope => ({
  origin: { node: nodeId('A'.repeat(16)), boot: bootNumber(1), n },
  session: noSession,
  seq: 0,
  ackedBelow: 0,
  ...noAuthorship,
  command,
});
