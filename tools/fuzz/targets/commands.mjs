// Commands in log entries. Replicas relay them from clients, so whatever passes the leader's check must be safe to apply.
import { ensureEqual } from '../check.mjs';
import { hasStableText } from '../codec.mjs';
import { applyAll, checkState, entriesOf } from '../history.mjs';
import { load } from '../load.mjs';
import { generateCommand as generate } from '../requests.mjs';

const { decodeEnvelope, encodeEnvelope } = await load('protocol/index');
const { validateRelayedCommand } = await load('server/api/rpc/common/relay');
const tree = await load('core/tree/index');

const states = [];
for (let version = tree.sessionsVersion; version <= tree.newestVersion; version++) {
  states.push(applyAll(entriesOf(version)));
}
/** The kinds of command that only cluster members propose, never clients. */
const internalKinds = ['found', 'publish', 'expire', 'expireFiles', 'raiseVersion', 'unreadable'];

/** The encoder omits a lease of 0, and the sequence numbers of a command without a session. */
function canonical({ command, ...envelope }) {
  const withLease = (operation) => ({ lease: 0, ...operation });
  const [ifTrue, ifFalse] = [command.ifTrue?.map(withLease), command.ifFalse?.map(withLease)];
  const numbers = envelope.session === 0 && { seq: 0, ackedBelow: 0 };
  return { ...envelope, ...numbers, command: { ...withLease(command), ifTrue, ifFalse } };
}

export const parsers = [
  {
    name: 'decode',
    weight: 4,
    generate,
    run(bytes) {
      const envelope = decodeEnvelope(bytes);
      if (envelope.command.kind === 'unreadable') return false;
      if (hasStableText(envelope)) {
        const again = decodeEnvelope(encodeEnvelope(envelope));
        ensureEqual(canonical(again), canonical(envelope), 'round trip');
      }
      return true;
    },
  },
  {
    name: 'apply',
    generate(random) {
      const commands = Array.from({ length: random.size(12) }, () => generate(random));
      return { commands, size: commands.reduce((sum, { length }) => sum + length, 0) };
    },
    run({ commands }, random) {
      const before = random.pick(states);
      let state = before;
      for (const bytes of commands) {
        const { command } = decodeEnvelope(bytes);
        const isInternal = internalKinds.includes(command.kind);
        if (!isInternal && validateRelayedCommand(command, bytes.length) !== null) continue;
        const index = state.appliedIndex + 1;
        state = applyAll([{ index, term: 1, time: index, kind: 'command', bytes }], state);
      }
      checkState(state);
      return state.filesDigest !== before.filesDigest;
    },
  },
];
