// Reports a run of the program of `watch` that takes long, and ends it after `--run-timeout`.
import { durationText } from '../../kit/arguments/durations.ts';
import type { ChildProgram } from '../../kit/process/child.ts';
import { terminate } from '../lock/hold-end.ts';

export type RunLimit = {
  /** `null` for no limit. */
  readonly timeoutMs: number | null;
  readonly graceMs: number;
  /** When to report a run that has no limit. */
  readonly noticeAfterMs: number;
};

/** Resolves with the program's exit status, or with `null` once it has been ended for taking too long. */
export async function waitForRun(
  child: ChildProgram,
  { graceMs, noticeAfterMs, timeoutMs }: RunLimit,
  printNotice: (line: string) => void,
): Promise<number | null> {
  const waitMs = timeoutMs ?? noticeAfterMs;
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<null>((resolve) => {
    timer = setTimeout(resolve, waitMs, null);
  });
  const exit = await Promise.race([child.exitStatus, late]);
  clearTimeout(timer);
  if (exit !== null) return exit;
  if (timeoutMs === null) {
    printNotice(
      `is still running after ${durationText(waitMs)}, and later changes wait for it; --run-timeout limits a run`,
    );
    return child.exitStatus;
  }
  printNotice(`is still running after --run-timeout ${durationText(waitMs)}; terminating it`);
  if (!(await terminate(child, graceMs)))
    printNotice(`has left process ${child.listRunningPids().join(', ')}, which survives SIGKILL`);
  // Two runs must never overlap.
  await child.exitStatus;
  return null;
}
