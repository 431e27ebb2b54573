import type { Terminal } from './terminal.ts';

/** No progress is shown for work that finishes sooner than this. */
const quietMs = 1000;
const everyMs = 200;

/** Runs `work` with a progress line, which is shown only on a terminal and is erased at the end. */
export async function showing<T>(
  { showLine }: Pick<Terminal, 'showLine'>,
  work: (show: (line: () => string) => void) => Promise<T>,
): Promise<T> {
  let nextMs = performance.now() + quietMs;
  let isShown = false;
  try {
    return await work((line) => {
      if (showLine === undefined || performance.now() < nextMs) return;
      showLine(line());
      isShown = true;
      nextMs = performance.now() + everyMs;
    });
  } finally {
    if (isShown) showLine?.(null);
  }
}
