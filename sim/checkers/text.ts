import { decodeUtf8 } from '../../src/base/index.ts';
import type { HistoryOperation } from '../history.ts';

/** Formats any value for a violation message. */
export const formatValue = (subject: unknown): string =>
  (
    JSON.stringify(subject, (_, value: unknown) =>
      value instanceof Uint8Array ? decodeUtf8(value) : value,
    ) ?? 'nothing'
  ).slice(0, 400);

/** Formats an operation with the details needed to find it in the history. */
export const formatOperation = (operation: HistoryOperation): string => {
  const { workload, n, asked, beganAt, floor, endedAt, told, ceiling } = operation;
  return `operation ${n} of ${workload}: ${formatValue(asked)} -> ${formatValue(told)} (moments ${beganAt} to ${endedAt ?? '?'}, known ${floor}, applied ${ceiling})`;
};
