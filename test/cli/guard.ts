import { readFileSync } from 'node:fs';
import { allProcesses } from '../../src/agent/supervisor/processes.ts';
import { until } from '../support/until.ts';

function commandLine(pid: number): string {
  try {
    return readFileSync(`/proc/${pid}/cmdline`, 'utf8');
  } catch {
    return '';
  }
}

/** Waits until the `doozer lock` with this pid has started its guard. */
export const untilGuarded = (doozer: number | undefined): Promise<void> =>
  until(
    () =>
      allProcesses().some(
        ({ parent, pid }) => parent === doozer && commandLine(pid).includes('doozer: guard'),
      ),
    'the guard',
  );
