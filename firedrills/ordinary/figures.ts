// The benchmark of a week.
import type { Request } from './checks.ts';

export type StepFigures = {
  readonly name: string;
  readonly tookMs: number;
  readonly requests: readonly Request[];
  /** The method of each request to the store. */
  readonly storeMethods: readonly string[];
  readonly shopPauseMs: number;
};

/** The other kinds of request belong to a single step. */
const kinds = [
  'read',
  'write',
  'lock',
  'short key',
  'number key',
  'GET',
  'order',
  'slow POST',
  'WebSocket echo',
];

function formatLatency(requests: readonly Request[]): string {
  const sorted = requests.map(({ tookMs }) => tookMs).sort((a, b) => a - b);
  const pick = (share: number): number =>
    Math.round(sorted[Math.ceil(share * sorted.length) - 1] ?? 0);
  return sorted.length === 0 ? '-' : `${pick(0.5)}/${pick(0.99)}`;
}

/** Returns a table with a row for each step, and one for all of them. */
export function formatFigures(steps: readonly StepFigures[]): string {
  const week: StepFigures = {
    name: 'the week',
    tookMs: steps.reduce((sum, { tookMs }) => sum + tookMs, 0),
    requests: steps.flatMap(({ requests }) => requests),
    storeMethods: steps.flatMap(({ storeMethods }) => storeMethods),
    shopPauseMs: Math.max(...steps.map(({ shopPauseMs }) => shopPauseMs)),
  };
  const rows = [...steps, week].map(({ name, requests, shopPauseMs, storeMethods, tookMs }) => {
    const putCount = storeMethods.filter((method) => method === 'PUT').length;
    const succeeded = requests.filter(({ error }) => error === null);
    return [
      name,
      (tookMs / 1000).toFixed(1),
      (shopPauseMs / 1000).toFixed(1),
      `${putCount}+${storeMethods.length - putCount}`,
      ...kinds.map((kind) => formatLatency(succeeded.filter((one) => one.name === kind))),
    ];
  });
  const table = [['step', 'seconds', 'order gap', 'store', ...kinds], ...rows];
  const measure = (column: number) => Math.max(...table.map((row) => row[column]?.length ?? 0));
  const lines = table.map((row) =>
    row
      .map((cell, i) => (i === 0 ? cell.padEnd(measure(i)) : cell.padStart(measure(i))))
      .join('  '),
  );
  return `p50/p99 in ms; requests to the store as PUTs+others\n${lines.join('\n')}\n`;
}
