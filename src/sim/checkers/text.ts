import { textOf } from '../../base/index.ts';
import type { Operation } from '../history.ts';

/** Formats any value for a violation message. */
export const shown = (what: unknown): string =>
  (
    JSON.stringify(what, (_, value: unknown) =>
      value instanceof Uint8Array ? textOf(value) : value,
    ) ?? 'nothing'
  ).slice(0, 400);

/** Formats an operation with the details needed to find it in the history. */
export const operationText = (operation: Operation): string => {
  const { workload, n, asked, beganAt, floor, endedAt, told, ceiling } = operation;
  return `operation ${n} of ${workload}: ${shown(asked)} -> ${shown(told)} (moments ${beganAt} to ${endedAt ?? '?'}, known ${floor}, applied ${ceiling})`;
};
