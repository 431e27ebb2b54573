import { expect, test } from 'vitest';
import { limits } from '../../../src/base/index.ts';
import { StoredFile } from '../../../src/core/tree/index.ts';
import { ProposalGate } from '../../../src/server/node/values/proposal-gate.ts';
import { componentsWith } from './support.ts';

const author = { name: '', address: '127.0.0.1' };
const count = (path: string) => ({ kind: 'count', path }) as never;

function createGate() {
  const onDisk = new StoredFile(8, 1 as never, 1 as never, 0 as never, null, 0);
  const loads: ((error: null) => void)[] = [];
  const gate = new ProposalGate(
    componentsWith({
      applier: { state: { files: new Map([['/cold', onDisk]]), membership: { voters: ['A'] } } },
      values: { hasValueFiles: true, load: (_, done) => loads.push(done) },
    }),
  );
  const outcomes: string[] = [];
  const waiter = { onApplied: () => {}, onFailed: ({ code }) => outcomes.push(code) };
  const hold = (path: string, more = {}) =>
    gate.hold({
      command: count(path),
      waiter,
      author,
      arrivedAtMs: 0,
      submit: () => outcomes.push(path),
      ...more,
    });
  return { gate, hold, loads, outcomes };
}

test('a held proposal that cannot be submitted fails alone', () => {
  const { hold, loads, outcomes } = createGate();
  const submit = () => {
    throw new TypeError('cannot encode');
  };
  hold('/cold', { submit });
  hold('/a', { submit });
  hold('/b');
  loads[0](null);
  expect(outcomes).toEqual(['ERR_INTERNAL', 'ERR_INTERNAL', '/b']);
});

test('a held proposal delays neither other connections nor the expiry of leases', () => {
  const { gate, hold } = createGate();
  hold('/cold');
  expect(gate.mustHold(count('/a'), author)).toBe(true);
  expect(gate.mustHold(count('/a'), { ...author })).toBe(false);
  expect(gate.mustHold({ kind: 'expire' } as never, null)).toBe(false);
});

test('a proposal that has timed out is not submitted when its values arrive', () => {
  const { gate, hold, loads, outcomes } = createGate();
  hold('/cold');
  hold('/a', { arrivedAtMs: 1 });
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
