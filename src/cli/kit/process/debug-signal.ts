/** Node starts its inspector from another thread, shortly after the signal. */
const startedWithinMs = 100;

/**
 * Ignores SIGUSR1. By default Node responds by opening a debugger port, through which any local
 * user can run code in this process. Call this only in `doozer` and `doozerd`, never in an
 * application that embeds a node.
 */
export function ignoreDebugSignal(): void {
  process.on('SIGUSR1', () => {});
  const flags = [...process.execArgv, process.env['NODE_OPTIONS'] ?? ''];
  if (!process.features.inspector || flags.some((flag) => flag.includes('--inspect'))) return;
  // A signal that arrived while Node was starting has already opened the port.
  setTimeout(() => void closeInspector(), startedWithinMs).unref();
}

async function closeInspector(): Promise<void> {
  const { close, url } = await import('node:inspector');
  if (url() !== undefined) close();
}
