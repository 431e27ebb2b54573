import { expect, test } from 'vitest';
import { handOver } from '../../../src/server/lifecycle/hand-over.ts';
import { FakeClock } from '../../support/fake-clock.ts';

test('a stopping in-memory node abandons its request to leave the cluster after two seconds', async () => {
  const clock = new FakeClock();
  let signal: AbortSignal | undefined;
  const connect = (wanted: { signal?: AbortSignal }) => {
    signal = wanted.signal;
    return new Promise((_, reject) => signal?.addEventListener('abort', reject));
  };
  const status = () => ({ raft: { role: 'follower' } });
  const node = { id: 'A', status, drain: () => {}, otherAddresses: () => ['b:1'] };
  const options = { dataDirectory: null, clusterName: 'test', secrets: { rw: '' } };
  const left = handOver(node as never, { options, env: { clock, connect } } as never);
  await clock.advance(1999);
  expect(signal?.aborted).toBe(false);
  await clock.advance(1);
  await left;
  expect(signal?.aborted).toBe(true);
});
