import { onTestFinished, vi } from 'vitest';

/** Completion gives up on the cluster after a second. This disables that timeout until the test ends. */
export function disableCompletionTimeout(): void {
  const timeout = vi.spyOn(AbortSignal, 'timeout').mockReturnValue(new AbortController().signal);
  onTestFinished(() => timeout.mockRestore());
}
