import { onTestFinished } from 'vitest';
import { doozerd } from '../../../../src/cli/doozerd/main.ts';
import { type Daemon, startDaemon } from '../../../../src/server/daemon/index.ts';
import { FakeTerminal } from '../../../cli/fake-terminal.ts';
import { TestNodes } from '../support/test-nodes.ts';

export function createNodes(): TestNodes {
  const nodes = new TestNodes();
  onTestFinished(() => nodes.end());
  return nodes;
}

/** Starts a node in this process from the arguments and variables of `doozerd`. Rejects with its message. */
export async function startDoozerd(args: readonly string[], env = {}): Promise<Daemon> {
  const terminal = new FakeTerminal('', env);
  let daemon: Daemon | undefined;
  await doozerd(args, terminal, async (options) => {
    daemon = await startDaemon({ ...options, writeLog: (line) => line.length });
  });
  if (daemon === undefined) throw new Error(terminal.errors);
  onTestFinished(() => daemon.stop());
  return daemon;
}
