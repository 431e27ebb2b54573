import { expect, test } from 'vitest';
import { limits } from '../../../src/base/index.ts';
import { StoredFile } from '../../../src/core/tree/index.ts';
import { ProposalGate } from '../../../src/server/node/values/proposal-gate.ts';
import { componentsWith } from './support.ts';

const author = { name: '', address: '127.0.0.1' };
const count = (path: string) => ({ kind: 'count', path }) as never;

function createGate(unencodable: string[] = []) {
  const onDisk = new StoredFile(8, 1 as never, 1 as never, 0 as never, null, 0);
  const loads: ((error: null) => void)[] = [];
  const outcomes: string[] = [];
  const proposeLoaded = ({ command }) => {
    if (unencodable.includes(command.path)) throw new TypeError('cannot encode');
    outcomes.push(command.path);
  };
  const gate = new ProposalGate(
    componentsWith({
      applier: { state: { files: new Map([['/cold', onDisk]]), membership: { voters: ['A'] } } },
      owner: { proposeLoaded },
      values: { hasValueFiles: true, load: (_, done) => loads.push(done) },
    }),
  );
  const waiter = { onApplied: () => {}, onFailed: ({ code }) => outcomes.push(code) };
  const hold = (path: string, nowMs = 0) =>
    gate.hold({ command: count(path), waiter, author }, nowMs);
  return { gate, hold, loads, outcomes };
}

test('a held proposal that cannot be submitted fails alone', () => {
  const { hold, loads, outcomes } = createGate(['/cold', '/a']);
  hold('/cold');
  hold('/a');
  hold('/b');
  loads[0](null);
  expect(outcomes).toEqual(['ERR_INTERNAL', 'ERR_INTERNAL', '/b']);
});

test('a held proposal delays neither other connections nor the expiry of leases', () => {
  const { gate, hold } = createGate();
  hold('/cold');
  expect(gate.mustHold({ command: count('/a'), author })).toBe(true);
  expect(gate.mustHold({ command: count('/a'), author: { ...author } })).toBe(false);
  expect(gate.mustHold({ command: { kind: 'expire' } })).toBe(false);
});

test('a proposal that has timed out is not submitted when its values arrive', () => {
  const { gate, hold, loads, outcomes } = createGate();
  hold('/cold');
  hold('/a', 1);
  gate.expire(limits.requestTimeoutMs);
  loads[0](null);
  expect(outcomes).toEqual(['ERR_OVERLOADED', '/a']);
});

test('N3: held proposals are bounded, and fail when the node stops', () => {
  const { gate, hold, outcomes } = createGate();
  for (let i = 0; i <= limits.waitingWritesMax; i++) hold('/cold');
  expect(outcomes).toEqual(['ERR_OVERLOADED']);
  gate.failAll();
  expect(outcomes.filter((code) => code === 'ERR_STOPPED').length).toBe(limits.waitingWritesMax);
});
