import { describe, expect, it } from 'vitest';
import { formatPairedTable, formatTable } from '../../tools/bench/table.mjs';

const rate = (least: number, than = 'peer') => ({
  key: 'opsPerS',
  unit: '/s',
  target: { than, least },
});
const rates = (...all: readonly number[]) => all.map((opsPerS) => ({ opsPerS }));
const cells = (table: string, line: number) => table.split('\n')[line]?.split(/ {2,}/);

describe('benchmark table', () => {
  const samples = { doozer: rates(30, 10, 20), etcd: rates(5), zookeeper: rates(8) };

  it('shows the median, range, ratio to the better peer, and whether the target is met', () => {
    const table = formatTable([{ name: 'put-64', metrics: [rate(2.5)], samples, faults: {} }]);
    expect(cells(table, 1)).toEqual([
      'put-64',
      'ops /s',
      '20.0 (10.0..30.0)',
      '5.00',
      '8.00',
      '2.50',
      '>= 2.50 x better',
      'met',
    ]);
  });

  it('marks a missed target, and gives no result if the peer was not measured', () => {
    const metrics = [rate(4.5, 'etcd')];
    const missed = formatTable([{ name: 'put', metrics, samples, faults: {} }]);
    expect(cells(missed, 1)?.at(-1)).toBe('MISSED');
    const alone = formatTable([
      { name: 'put', metrics, samples: { doozer: rates(1) }, faults: {} },
    ]);
    expect(cells(alone, 1)?.at(-1)).toBe('>= 4.50 x etcd');
  });

  it('treats a lower latency as better', () => {
    const metric = { key: 'p99Ms', unit: 'ms', target: { than: 'peer', most: 0.5 } };
    const times = (p99Ms: number) => [{ p99Ms }];
    const of = { doozer: times(2), etcd: times(8), zookeeper: times(5) };
    const table = formatTable([{ name: 'put', metrics: [metric], samples: of, faults: {} }]);
    expect(cells(table, 1)?.slice(5)).toEqual(['0.40', '<= 0.500 x better', 'met']);
  });

  it('reports a failed case and its reason alongside successful cases', () => {
    const failed = {
      name: 'get',
      metrics: [rate(1)],
      samples: {},
      faults: { doozer: ['no answer'] },
    };
    const table = formatTable([failed, { name: 'put', metrics: [rate(2)], samples, faults: {} }]);
    expect(cells(table, 1)?.slice(0, 3)).toEqual(['get', 'ops /s', 'failed']);
    expect(cells(table, 2)?.at(-1)).toBe('met');
    expect(table).toContain('get: doozer failed: no answer');
  });

  it('keeps the successful rounds of a case that had a failure', () => {
    const faults = { doozer: ['no leader'] };
    const table = formatTable([{ name: 'put', metrics: [rate(2)], samples, faults }]);
    expect(cells(table, 1)?.slice(2, 3)).toEqual(['20.0 (10.0..30.0)']);
    expect(table).toContain('put: doozer failed: no leader');
  });

  it('warns when the load generator may be the bottleneck', () => {
    const busy = {
      doozer: [{ opsPerS: 1, loadCores: 0.95 }],
      etcd: [{ opsPerS: 1, loadCores: 0.1 }],
    };
    const table = formatTable([{ name: 'get', metrics: [rate(2)], samples: busy, faults: {} }]);
    expect(table).toContain(
      'get: the load generator used 0.95 cores with doozer and may be the bottleneck',
    );
    expect(table).not.toContain('cores with etcd');
  });

  it('names a system that did not keep up with a paced load', () => {
    const round = (writesPerS: number, p50Ms: number) => ({ offeredPerS: 500, writesPerS, p50Ms });
    const paced = {
      doozer: [round(400, 5), round(500, 900), round(500, 5)],
      etcd: [round(499, 5), round(500, 20)],
    };
    const table = formatTable([{ name: 'kube', metrics: [rate(2)], samples: paced, faults: {} }]);
    expect(table).toContain('kube: doozer was saturated in 2 of 3 rounds');
    expect(table).not.toContain('etcd was saturated');
  });

  it('shows the ratio of B to A over the rounds in which both were measured', () => {
    const round = (n: number, opsPerS: number) => ({ round: n, opsPerS });
    const paired = {
      A: [round(0, 100), round(1, 200), round(2, 400), round(3, 1)],
      B: [round(0, 120), round(2, 200), round(3, 1.1)],
    };
    const table = formatPairedTable([
      { name: 'put-64', metrics: [rate(3)], samples: paired, faults: {} },
    ]);
    expect(cells(table, 1)?.slice(-2)).toEqual(['1.100', '0.50..1.20']);
  });
});
