// Formats results as a table with one row per metric of each case.
import { median, pairedRatio, short, summary } from './statistics.mjs';

const peers = ['etcd', 'zookeeper'];
/** A load generator that uses more cores than this may itself be the bottleneck. */
const loadCoresMax = 0.8;

/** Formats one doozer build and any peers: median, range, ratio to the better peer, and target. */
export function tableOf(results) {
  const withPeers = results.some(({ samples }) => peers.some((peer) => peer in samples));
  const head = ['case', 'figure', 'doozer', ...(withPeers ? [...peers, 'to the better'] : [])];
  const rows = [[...head, 'aim', '']];
  for (const result of results) {
    for (const metric of result.metrics) {
      const row = [result.name, titleOf(metric), cellOf(result, metric, 'doozer')];
      if (withPeers) {
        row.push(...peers.map((peer) => cellOf(result, metric, peer)));
        row.push(ratioTo(result, metric, 'peer')?.toFixed(2) ?? '');
      }
      rows.push([...row, ...aimOf(result, metric)]);
    }
  }
  return `${aligned(rows)}${remarksOf(results)}`;
}

/** Formats two builds, with the median and range of the per-round ratio of B to A. */
export function pairedTableOf(results) {
  const rows = [['case', 'figure', 'A', 'B', 'B/A', 'spread of B/A']];
  for (const result of results) {
    for (const metric of result.metrics) {
      const ratio = pairedRatio(byRound(result, metric, 'A'), byRound(result, metric, 'B'));
      const cells = ['A', 'B'].map((name) => cellOf(result, metric, name));
      const told = ratio === null ? ['-', ''] : [ratio.median.toFixed(3), spread(ratio, times)];
      rows.push([result.name, titleOf(metric), ...cells, ...told]);
    }
  }
  return `${aligned(rows)}${remarksOf(results)}`;
}

const times = (n) => n.toFixed(2);
const spread = ({ min, max }, format) => `${format(min)}..${format(max)}`;
const titleOf = ({ key, unit }) => `${key.replace(/(Ns|Us|Ms|Mb|PerS)$/, '')} ${unit}`;

/** Returns a metric's value in each round, omitting rounds without one. */
export function figuresOf({ samples }, { key }, name) {
  return (samples[name] ?? []).map((figures) => figures[key]).filter(Number.isFinite);
}

/**
 * Indexes the values by round, leaving gaps for failed rounds, so that only values of the same
 * round are compared.
 */
function byRound({ samples }, { key }, name) {
  const all = [];
  for (const figures of samples[name] ?? []) all[figures.round] = figures[key];
  return all;
}

function cellOf(result, metric, name) {
  const figures = figuresOf(result, metric, name);
  if (figures.length === 0) return (result.faults[name] ?? []).length > 0 ? 'failed' : '';
  const all = summary(figures);
  const rate = metric.unit === 'ns/op' ? `, ${short(1e9 / all.median)}/s` : '';
  const around = figures.length === 1 ? '' : ` (${spread(all, short)})`;
  return `${short(all.median)}${around}${rate}`;
}

/**
 * Returns the ratio of medians, or `null` if either is missing. `peer` selects the better of etcd
 * and ZooKeeper.
 */
export function ratioTo(result, metric, than) {
  const ours = median(figuresOf(result, metric, 'doozer'));
  const theirs = (than === 'peer' ? peers : [than])
    .map((name) => median(figuresOf(result, metric, name)))
    .filter(Number.isFinite);
  if (!Number.isFinite(ours) || theirs.length === 0) return null;
  const better = metric.unit === '/s' ? Math.max(...theirs) : Math.min(...theirs);
  return ours / better;
}

/** Returns the cells for the target and for whether it was met. */
function aimOf(result, metric) {
  const aims = [metric.target ?? []].flat();
  const told = aims.map((aim) => {
    const bound = aim.least === undefined ? `<= ${short(aim.most)}` : `>= ${short(aim.least)}`;
    const than = { undefined: '', peer: ' x better', etcd: ' x etcd', zookeeper: ' x zk' };
    return `${bound}${than[aim.than]}`;
  });
  const verdicts = aims.map((aim) => isMet(result, metric, aim));
  if (verdicts.length === 0 || verdicts.includes(null)) return [told.join(', '), ''];
  return [told.join(', '), verdicts.every((met) => met) ? 'met' : 'MISSED'];
}

/** Returns `null` if a required measurement is missing. */
export function isMet(result, metric, { than, least, most }) {
  const own = median(figuresOf(result, metric, 'doozer'));
  const value = than === undefined ? own : ratioTo(result, metric, than);
  if (value === null || !Number.isFinite(value)) return null;
  return least === undefined ? value <= most : value >= least;
}

/** Lists failures, and load generators that may have been the bottleneck. */
function remarksOf(results) {
  const lines = results.flatMap(({ name, faults, samples }) => [
    ...Object.entries(faults).flatMap(([who, all]) =>
      all.map((why) => `${name}: ${who} failed: ${why.split('\n')[0]}`),
    ),
    ...Object.entries(samples).flatMap(([who, rounds]) => busyLoad(name, who, rounds)),
  ]);
  return lines.length === 0 ? '' : `\n${lines.join('\n')}\n`;
}

function busyLoad(name, who, rounds) {
  const cores = median(rounds.map(({ loadCores }) => loadCores).filter(Number.isFinite));
  if (!(cores > loadCoresMax)) return [];
  return [
    `${name}: the load generator used ${cores.toFixed(2)} cores with ${who} and may be the bottleneck`,
  ];
}

function aligned(rows) {
  const widths = rows[0].map((_, i) => Math.max(...rows.map((row) => row[i].length)));
  const line = (row) =>
    row
      .map((cell, i) => cell.padEnd(widths[i]))
      .join('  ')
      .trimEnd();
  return `${rows.map(line).join('\n')}\n`;
}
