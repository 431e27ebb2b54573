// Formats results as a table with one row per metric of each case.
import { formatNumber, median, pairedRatio, summary } from './statistics.mjs';

const peers = ['etcd', 'zookeeper', 'redis', 'redis-defaults', 'postgres'];
/** A load generator that uses more cores than this may itself be the bottleneck. */
const loadCoresMax = 0.8;
/** A system is saturated if it serves less of a paced load than this, or most of it from a queue. */
const [servedPartMin, pacedP50MsMax] = [0.99, 100];

/** Formats one doozer build and any peers: median, range, ratio to the better peer, and target. */
export function formatTable(results) {
  const present = peers.filter((peer) => results.some(({ samples }) => peer in samples));
  const withPeers = present.length > 0;
  const head = ['case', 'figure', 'doozer', ...(withPeers ? [...present, 'to the better'] : [])];
  const rows = [[...head, 'aim', '']];
  for (const result of results) {
    for (const metric of result.metrics) {
      const row = [result.name, formatTitle(metric), formatCell(result, metric, 'doozer')];
      if (withPeers) {
        row.push(...present.map((peer) => formatCell(result, metric, peer)));
        row.push(ratioTo(result, metric, 'peer')?.toFixed(2) ?? '');
      }
      rows.push([...row, ...formatTarget(result, metric)]);
    }
  }
  return `${aligned(rows)}${formatRemarks(results)}`;
}

/** Formats two builds, with the median and range of the per-round ratio of B to A. */
export function formatPairedTable(results) {
  const rows = [['case', 'figure', 'A', 'B', 'B/A', 'spread of B/A']];
  for (const result of results) {
    for (const metric of result.metrics) {
      const ratio = pairedRatio(byRound(result, metric, 'A'), byRound(result, metric, 'B'));
      const cells = ['A', 'B'].map((name) => formatCell(result, metric, name));
      const texts = ratio === null ? ['-', ''] : [ratio.median.toFixed(3), spread(ratio, times)];
      rows.push([result.name, formatTitle(metric), ...cells, ...texts]);
    }
  }
  return `${aligned(rows)}${formatRemarks(results)}`;
}

const times = (n) => n.toFixed(2);
const spread = ({ min, max }, format) => `${format(min)}..${format(max)}`;
const formatTitle = ({ key, unit }) => `${key.replace(/(Ns|Us|Ms|Mb|PerS)$/, '')} ${unit}`;

/** Returns a metric's value in each round, omitting rounds without one. */
export function getValues({ samples }, { key }, name) {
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

function formatCell(result, metric, name) {
  const figures = getValues(result, metric, name);
  if (figures.length === 0) return (result.faults[name] ?? []).length > 0 ? 'failed' : '';
  const all = summary(figures);
  const rate = metric.unit === 'ns/op' ? `, ${formatNumber(1e9 / all.median)}/s` : '';
  const around = figures.length === 1 ? '' : ` (${spread(all, formatNumber)})`;
  return `${formatNumber(all.median)}${around}${rate}`;
}

/**
 * Returns the ratio of medians, or `null` if either is missing. `peer` selects the best of the
 * other systems.
 */
export function ratioTo(result, metric, than) {
  const ours = median(getValues(result, metric, 'doozer'));
  const theirs = (than === 'peer' ? peers : [than])
    .map((name) => median(getValues(result, metric, name)))
    .filter(Number.isFinite);
  if (!Number.isFinite(ours) || theirs.length === 0) return null;
  const better = metric.unit === '/s' ? Math.max(...theirs) : Math.min(...theirs);
  return ours / better;
}

/** Returns the cells for the target and for whether it was met. */
function formatTarget(result, metric) {
  const aims = [metric.target ?? []].flat();
  const texts = aims.map((aim) => {
    const bound =
      aim.least === undefined ? `<= ${formatNumber(aim.most)}` : `>= ${formatNumber(aim.least)}`;
    const than = { peer: 'better', zookeeper: 'zk' }[aim.than] ?? aim.than;
    return than === undefined ? bound : `${bound} x ${than}`;
  });
  const verdicts = aims.map((aim) => isMet(result, metric, aim));
  if (verdicts.length === 0 || verdicts.includes(null)) return [texts.join(', '), ''];
  return [texts.join(', '), verdicts.every((met) => met) ? 'met' : 'MISSED'];
}

/** Returns `null` if a required measurement is missing. */
export function isMet(result, metric, { than, least, most }) {
  const own = median(getValues(result, metric, 'doozer'));
  const value = than === undefined ? own : ratioTo(result, metric, than);
  if (value === null || !Number.isFinite(value)) return null;
  return least === undefined ? value <= most : value >= least;
}

/** Lists failures, saturated systems, and load generators that may have been the bottleneck. */
function formatRemarks(results) {
  const lines = results.flatMap(({ name, faults, samples }) => [
    ...Object.entries(faults).flatMap(([contender, all]) =>
      all.map((reason) => `${name}: ${contender} failed: ${reason.split('\n')[0]}`),
    ),
    ...Object.entries(samples).flatMap(([contender, rounds]) => [
      ...formatSaturation(name, contender, rounds),
      ...busyLoad(name, contender, rounds),
    ]),
  ]);
  return lines.length === 0 ? '' : `\n${lines.join('\n')}\n`;
}

function formatSaturation(name, contender, rounds) {
  const saturated = rounds.filter(
    ({ offeredPerS, writesPerS, p50Ms }) =>
      offeredPerS !== undefined &&
      (writesPerS < servedPartMin * offeredPerS || p50Ms > pacedP50MsMax),
  );
  if (saturated.length === 0) return [];
  return [`${name}: ${contender} was saturated in ${saturated.length} of ${rounds.length} rounds`];
}

function busyLoad(name, contender, rounds) {
  const cores = median(rounds.map(({ loadCores }) => loadCores).filter(Number.isFinite));
  if (!(cores > loadCoresMax)) return [];
  return [
    `${name}: the load generator used ${cores.toFixed(2)} cores with ${contender} and may be the bottleneck`,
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
