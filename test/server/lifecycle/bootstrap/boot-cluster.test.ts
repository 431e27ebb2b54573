import { describe, expect, test } from 'vitest';
import { ClusterError, nodeId } from '../../../../src/base/index.ts';
import type { BootRecord, BootRecords } from '../../../../src/client/discovery/index.ts';
import type { Logger } from '../../../../src/io/interfaces/index.ts';
import { evaluateBootEntries } from '../../../../src/server/lifecycle/bootstrap/boot-cluster.ts';
import type { DiscoveryResponse } from '../../../../src/server/lifecycle/bootstrap/discovery.ts';
import { WaitLogger } from '../../../../src/server/lifecycle/wait-logger.ts';
import { FakeClock } from '../../../support/fake-clock.ts';

const self = nodeId('SELFAAAAAAAAAAAA');
const [a, b] = [nodeId('AAAAAAAAAAAAAAAA'), nodeId('BAAAAAAAAAAAAAAA')];

const entry = (nodeId: string, address: string | null, kind = 'kept'): BootRecord => ({
  path: `/ctl/${kind}/x/${nodeId}`,
  nodeId,
  address,
  clusterId: null,
  revision: 7,
  isLeased: kind === 'ns',
});
const home = (id: typeof a, belongsToCluster: boolean): DiscoveryResponse => ({
  kind: 'responded',
  nodeId: id,
  belongsToCluster,
  seeds: [],
});
const silent: DiscoveryResponse = {
  kind: 'failed',
  error: new ClusterError('ERR_UNREACHABLE', 'Cannot reach it'),
};
const evaluate = (
  names: Partial<BootRecords>,
  answers: Record<string, DiscoveryResponse> = {},
  attachOnly = false,
) =>
  evaluateBootEntries(
    { nodeId: self, address: 's:1', clusterName: 'x', attachOnly },
    { runningVoters: [], nodesWithData: [], bootstrapNode: null, ...names },
    new Map(Object.entries(answers)),
  );

describe('an empty node that consults the boot cluster', () => {
  test('claims the bootstrap if the cluster name is unknown', () => {
    expect(evaluate({})).toEqual({ kind: 'claim', staleEntries: [] });
  });

  test('attaches through any node that belongs to the cluster', () => {
    const names = { nodesWithData: [entry(a, 'a:1'), entry(b, 'b:1')] };
    const answers = { 'a:1': silent, 'b:1': home(b, true) };
    expect(evaluate(names, answers)).toEqual({ kind: 'attach', addresses: ['b:1'] });
  });

  test('waits for an unresponsive node and explains how to remove its entry', () => {
    expect(evaluate({ nodesWithData: [entry(a, 'a:1')] }, { 'a:1': silent })).toEqual({
      kind: 'wait',
      reason: `for ${a} at a:1 (Cannot reach it; if it is permanently gone, delete /ctl/kept/x/${a} in the boot cluster)`,
      needsOperator: false,
    });
    const announced = { runningVoters: [entry(a, 'a:1', 'ns')] };
    expect(evaluate(announced, { 'a:1': silent })).toMatchObject({
      reason: `for ${a} at a:1 (Cannot reach it)`,
    });
    expect(evaluate({ nodesWithData: [entry(a, null)] })).toMatchObject({
      reason: expect.stringContaining('its entry has no address'),
    });
  });

  test('treats an entry as stale if a different, empty node responds at its address', () => {
    const nodesWithData = [entry(a, 'a:1'), entry(b, 's:1')];
    expect(evaluate({ nodesWithData }, { 'a:1': home(b, false) })).toEqual({
      kind: 'claim',
      staleEntries: nodesWithData,
    });
  });

  test('waits for a node that holds the right to bootstrap but has not used it yet', () => {
    expect(evaluate({ nodesWithData: [entry(a, 'a:1')] }, { 'a:1': home(a, false) })).toMatchObject(
      {
        kind: 'wait',
        reason: expect.stringContaining('it is bootstrapping the cluster'),
      },
    );
  });

  test('bootstraps if it already holds the right to bootstrap, as it does after a crash', () => {
    expect(evaluate({ nodesWithData: [entry(self, 's:1')] })).toEqual({ kind: 'bootstrap' });
  });

  test("waits for another node's claim, and reports a claim without a lease as an error", () => {
    expect(evaluate({ bootstrapNode: { id: a, isLeased: true } })).toMatchObject({
      reason: `for ${a}, which is bootstrapping cluster "x"`,
      needsOperator: false,
    });
    expect(evaluate({ bootstrapNode: { id: 'old', isLeased: false } })).toMatchObject({
      reason: expect.stringContaining('/ctl/boot/x in the boot cluster names old'),
      needsOperator: true,
    });
  });

  test('never bootstraps if its data directory already belongs to a cluster', () => {
    expect(evaluate({}, {}, true)).toMatchObject({ kind: 'wait' });
  });
});

test('logs that it is waiting once and then with backoff, but logs an error without delay', async () => {
  const clock = new FakeClock();
  const lines: string[] = [];
  const logger = {
    info: (_: unknown, text: string) => lines.push(text),
    error: (_: unknown, text: string) => lines.push(text),
  } as unknown as Logger;
  const waitLogger = new WaitLogger(clock, logger);
  for (let ms = 0; ms < 600_000; ms += 250) {
    waitLogger.report(`for a (reason ${ms})`, false);
    await clock.advance(250);
  }
  expect(lines.length).toBeGreaterThan(8);
  expect(lines.length).toBeLessThan(20);
  waitLogger.report('the lists differ', true);
  expect(lines.at(-1)).toBe('waiting; operator action required');
});
