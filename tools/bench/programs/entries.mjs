// Creates log entries as a node would, using the build under test.
import { loadModule } from '../load-module.mjs';

const { encodeEnvelope } = await loadModule('protocol');

export const node = 'B'.repeat(16);

/** Returns a log entry and its decoded body. All timestamps are 0. */
export function entryOf(index, body) {
  if (body.kind === 'membership') {
    const payload = { kind: 'membership', membership: body.membership };
    return { entry: entryWith(index, payload), body };
  }
  const envelope = envelopeOf(index, body);
  const payload = { kind: 'command', bytes: encodeEnvelope(envelope) };
  return { entry: entryWith(index, payload), body: { kind: 'command', envelope } };
}

const entryWith = (index, payload) => ({ index, term: 1, time: 0, ...payload });

export function envelopeOf(n, command) {
  const origin = { node, boot: 1, n };
  return { origin, session: 0, seq: 0, ackedBelow: 0, by: null, wallSeconds: 0, command };
}
