import { describe, expect, test } from 'vitest';
import { ClusterError, nodeId } from '../../../src/base/index.ts';
import type { NameEntry, Names } from '../../../src/client/discovery/index.ts';
import type { Logger } from '../../../src/io/interfaces/index.ts';
import { judgeNames } from '../../../src/server/lifecycle/boot.ts';
import type { Answer } from '../../../src/server/lifecycle/discovery.ts';
import { Awaited } from '../../../src/server/lifecycle/patience.ts';
import { FakeClock } from '../../support/fake-clock.ts';

const self = nodeId('SELFAAAAAAAAAAAA');
const [a, b] = [nodeId('AAAAAAAAAAAAAAAA'), nodeId('BAAAAAAAAAAAAAAA')];

const entry = (id: string, address: string | null, kind = 'kept'): NameEntry => ({
  path: `/ctl/${kind}/x/${id}`,
  id,
  address,
  clusterId: null,
  created: 7,
  isLeased: kind === 'ns',
});
const home = (id: typeof a, belongs: boolean): Answer => ({
  kind: 'home',
  nodeId: id,
  belongs,
  seeds: [],
});
const silent: Answer = {
  kind: 'failed',
  error: new ClusterError('ERR_UNREACHABLE', 'Cannot reach it'),
};
const judged = (names: Partial<Names>, answers: Record<string, Answer> = {}, attachOnly = false) =>
  judgeNames(
    { nodeId: self, address: 's:1', clusterName: 'x', attachOnly },
    { announced: [], kept: [], founder: null, ...names },
    new Map(Object.entries(answers)),
  );

describe('an empty node that consults the boot cluster', () => {
  test('claims the bootstrap if the cluster name is unknown', () => {
    expect(judged({})).toEqual({ kind: 'claim', gone: [] });
  });

  test('attaches through any node that belongs to the cluster', () => {
    const names = { kept: [entry(a, 'a:1'), entry(b, 'b:1')] };
    const answers = { 'a:1': silent, 'b:1': home(b, true) };
    expect(judged(names, answers)).toEqual({ kind: 'attach', through: ['b:1'] });
  });

  test('waits for an unresponsive node and explains how to remove its entry', () => {
    expect(judged({ kept: [entry(a, 'a:1')] }, { 'a:1': silent })).toEqual({
      kind: 'wait',
      why: `for ${a} at a:1 (Cannot reach it; if it is permanently gone, delete /ctl/kept/x/${a} in the boot cluster)`,
      isWrong: false,
    });
    const announced = { announced: [entry(a, 'a:1', 'ns')] };
    expect(judged(announced, { 'a:1': silent })).toMatchObject({
      why: `for ${a} at a:1 (Cannot reach it)`,
    });
    expect(judged({ kept: [entry(a, null)] })).toMatchObject({
      why: expect.stringContaining('its entry has no address'),
    });
  });

  test('treats an entry as stale if a different, empty node responds at its address', () => {
    const kept = [entry(a, 'a:1'), entry(b, 's:1')];
    expect(judged({ kept }, { 'a:1': home(b, false) })).toEqual({ kind: 'claim', gone: kept });
  });

  test('waits for a node that holds the right to bootstrap but has not used it yet', () => {
    expect(judged({ kept: [entry(a, 'a:1')] }, { 'a:1': home(a, false) })).toMatchObject({
      kind: 'wait',
      why: expect.stringContaining('it is bootstrapping the cluster'),
    });
  });

  test('bootstraps if it already holds the right, as after a crash', () => {
    expect(judged({ kept: [entry(self, 's:1')] })).toEqual({ kind: 'found' });
  });

  test("waits for another node's claim, and reports a claim without a lease as an error", () => {
    expect(judged({ founder: { id: a, isLeased: true } })).toMatchObject({
      why: `for ${a}, which is bootstrapping cluster "x"`,
      isWrong: false,
    });
    expect(judged({ founder: { id: 'old', isLeased: false } })).toMatchObject({
      why: expect.stringContaining('/ctl/boot/x in the boot cluster names old'),
      isWrong: true,
    });
  });

  test('never bootstraps if its data directory already belongs to a cluster', () => {
    expect(judged({}, {}, true)).toMatchObject({ kind: 'wait' });
  });
});

test('logs a wait immediately and then with backoff, but an error at once', async () => {
  const clock = new FakeClock();
  const told: string[] = [];
  const logger = {
    info: (_: unknown, text: string) => told.push(text),
    error: (_: unknown, text: string) => told.push(text),
  } as unknown as Logger;
  const awaited = new Awaited(clock, logger);
  for (let ms = 0; ms < 600_000; ms += 250) {
    awaited.tell(`for a (reason ${ms})`, false);
    await clock.advance(250);
  }
  expect(told.length).toBeGreaterThan(8);
  expect(told.length).toBeLessThan(20);
  awaited.tell('the lists differ', true);
  expect(told.at(-1)).toBe('waiting; operator action required');
});
