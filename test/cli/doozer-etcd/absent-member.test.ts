// @slow
import { rmSync } from 'node:fs';
import { afterEach, expect, test } from 'vitest';
import { freePorts } from '../../../firedrills/support/processes.ts';
import { eventually } from '../../support/until.ts';
import { grpc, nodes, start, stopAll } from './support.ts';

afterEach(stopAll);

const refusal = 'serves another cluster, which also started with a member at';

async function prepareMembers() {
  const urls = (await freePorts(3)).map((port) => `http://127.0.0.1:${port}`);
  return (i: number, flags = {}) =>
    start(`m${i}`, {
      'listen-peer-urls': urls[i],
      'initial-cluster': urls.map((url, n) => `m${n}=${url}`).join(),
      ...flags,
    });
}

test('wiped members that started an empty cluster exit when the forced member returns', async () => {
  const startMember = await prepareMembers();
  const first = await Promise.all([0, 1, 2].map((i) => startMember(i)));
  await grpc(first[0]).put('k', 'v');
  await Promise.all(first.map((node) => node.stop(true)));
  await (await startMember(0, { 'force-new-cluster': 'true' })).stop();
  for (const name of ['m1', 'm2']) rmSync(nodes.data(name), { recursive: true });
  const wiped = await Promise.all([1, 2].map((i) => startMember(i)));
  await eventually(() => grpc(wiped[0]).put('later', 'kept'));

  const ends = wiped.map(({ stopped }) => stopped.catch(String));
  const forced = await startMember(0);
  const forcedEnd = forced.stopped.then(() => 'no error', String);
  for (const end of ends) expect(await end).toContain(refusal);
  expect(await grpc(forced).get('k')).toBe('v');

  await Promise.allSettled([forced, ...wiped].map((node) => node.stop()));
  expect(await forcedEnd).toBe('no error');
  const kept = await Promise.all([1, 2].map((i) => startMember(i)));
  expect(await eventually(() => grpc(kept[1]).get('later'))).toBe('kept');
  const { members } = await grpc(kept[1]).call('memberList', { linearizable: true });
  const { id } = members.find(({ name }) => name === '');
  await eventually(() => grpc(kept[1]).call('memberRemove', { id }));
  await Promise.all(kept.map((node) => grpc(node).get('later')));
  await expect(startMember(0).then(({ stopped }) => stopped)).rejects.toThrow('Cannot continue');
});
