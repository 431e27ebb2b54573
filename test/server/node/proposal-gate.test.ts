import { expect, test } from 'vitest';
import { StoredFile } from '../../../src/core/tree/index.ts';
import { ProposalGate } from '../../../src/server/node/values/proposal-gate.ts';
import { componentsWith } from './support.ts';

test('a held proposal that cannot be submitted fails alone', () => {
  const onDisk = new StoredFile(8, 1 as never, 1 as never, 0 as never, null, 0);
  const loads: ((error: null) => void)[] = [];
  const gate = new ProposalGate(
    componentsWith({
      applier: { state: { files: new Map([['/cold', onDisk]]) } },
      values: { load: (_, done) => loads.push(done) },
    }),
  );
  const outcomes: string[] = [];
  const waiter = { onApplied: () => {}, onFailed: ({ code }) => outcomes.push(code) };
  const hold = (path: string, submit: () => void) =>
    gate.hold({ command: { kind: 'count', path } as never, waiter, submit });
  const fail = () => {
    throw new TypeError('cannot encode');
  };
  hold('/cold', fail);
  hold('/a', fail);
  hold('/b', () => outcomes.push('submitted'));
  loads[0]?.(null);
  expect(outcomes).toEqual(['ERR_INTERNAL', 'ERR_INTERNAL', 'submitted']);
});
