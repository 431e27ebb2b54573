import type { ProgressReporter } from '../../../base/index.ts';
import type { Terminal } from '../terminal.ts';

/** No progress is shown for work that finishes sooner than this. */
const initialDelayMs = 1000;
const refreshIntervalMs = 200;

/** Runs `work` with a progress line, which is shown only on a terminal and is erased at the end. */
export async function withProgress<T>(
  { showProgressLine }: Pick<Terminal, 'showProgressLine'>,
  work: (show: ProgressReporter) => Promise<T>,
): Promise<T> {
  let nextMs = performance.now() + initialDelayMs;
  let isShown = false;
  try {
    return await work((line) => {
      if (showProgressLine === undefined || performance.now() < nextMs) return;
      showProgressLine(line());
      isShown = true;
      nextMs = performance.now() + refreshIntervalMs;
    });
  } finally {
    if (isShown) showProgressLine?.(null);
  }
}
