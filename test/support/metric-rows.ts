import { readFileSync } from 'node:fs';

export const formatMetricRow = ({ kind, labels = [], name }): string =>
  `${kind} ${name}${labels.length > 0 ? `{${labels}}` : ''}`;

/** Returns the metrics of docs/reference/metrics.md whose names match, as `formatMetricRow` has them. */
export function readMetricRows(pattern: RegExp): string[] {
  const page = readFileSync(new URL('../../docs/reference/metrics.md', import.meta.url), 'utf8');
  return [...page.matchAll(/^- \*\*(\w+)s:\*\*(.*(?:\n {2}.*)*)/gm)].flatMap(([, kind, list]) =>
    [...list.matchAll(/`(.+?)`/g)]
      .filter(([, name]) => pattern.test(name))
      .map(([, name]) => `${kind.toLowerCase()} ${name}`),
  );
}
