import { beforeEach, describe, expect, it } from 'vitest';
import { ClusterError } from '../../src/base/index.ts';
import { doozer } from '../../src/cli/doozer/main.ts';
import { reportReachability } from '../../src/cli/doozer/reachable.ts';
import { FakeCluster } from '../client/fake-cluster.ts';
import { type FakeServer, serve } from '../client/fake-server.ts';
import { until } from '../support/until.ts';
import { FakeTerminal } from './fake-terminal.ts';

describe('reachability reports during a watch', () => {
  it('reports an outage once and the recovery once', async () => {
    const notes: string[] = [];
    let requestCount = 0;
    let isReachable = true;
    const client = {
      open: async () => {
        requestCount += 1;
        if (!isReachable) throw new ClusterError('ERR_UNREACHABLE', 'Cannot reach h:1: refused');
      },
    };
    const over = new AbortController();
    const printNotice = (what: unknown): void => void notes.push(String(what));
    const reporting = reportReachability({ client, printNotice, intervalMs: 1 }, over.signal);
    /** Waits for enough checks that a repeated report would have appeared. */
    const waitForChecks = async (): Promise<void> => {
      const then = requestCount;
      await until(() => requestCount > then + 3, 'more checks');
    };
    await waitForChecks();
    expect(notes).toEqual([]);
    isReachable = false;
    await waitForChecks();
    const outageMessage =
      'doozer: no node has responded for 1 ms (Cannot reach h:1: refused); retrying';
    expect(notes).toEqual([outageMessage]);
    isReachable = true;
    await waitForChecks();
    expect(notes).toEqual([outageMessage, 'doozer: reconnected to the cluster']);
    over.abort();
    await reporting;
  });
});

describe('watch and wait during node failures', () => {
  let cluster: FakeCluster;
  let first: FakeServer;
  let second: FakeServer;
  let terminal: FakeTerminal;
  beforeEach(async () => {
    cluster = new FakeCluster();
    first = await serve(cluster);
    second = await serve(cluster);
    const uri = `doozer:?ca=${first.address}&ca=${second.address}`;
    terminal = new FakeTerminal('', { DOOZER_URI: uri });
  });

  /** Stops the connected node and returns the other one, after setting it to `mood`. */
  async function stopConnectedNode(state: 'up' | 'down' = 'up'): Promise<FakeServer> {
    const [lost, left] = first.node.sessions.size > 0 ? [first, second] : [second, first];
    left.node.mood = state;
    await lost.stop();
    return left;
  }

  it('watch prints every change exactly once', async () => {
    cluster.set('/a', '1');
    const watching = doozer(['watch', '/a'], terminal);
    await until(() => terminal.output !== '', 'the first record');
    await stopConnectedNode();
    for (let i = 2; i < 6; i++) cluster.set('/a', String(i));
    await until(() => terminal.output.includes('/a 5 set'), 'the last record');
    terminal.pressCtrlC();
    expect(await watching).toBe(130);
    expect(terminal.output).toBe([1, 2, 3, 4, 5].map((i) => `/a ${i} set 1\n${i}\n`).join(''));
  });

  it('wait continues on the next node', async () => {
    cluster.nop();
    const waiting = doozer(['-r', '2', 'wait', '/a'], terminal);
    const waits = () =>
      [first, second].some(({ node }) => node.requests.some(({ kind }) => kind === 'watch'));
    await until(waits, 'the wait request');
    await stopConnectedNode();
    cluster.set('/a', 'x');
    expect(await waiting).toBe(0);
    expect(terminal.output).toBe('/a 2 set 1\nx\n');
  });

  it('watch reports the revision after which changes were compacted', async () => {
    cluster.set('/a', '1');
    const watching = doozer(['watch', '/a'], terminal);
    await until(() => terminal.output !== '', 'the first record');
    const left = await stopConnectedNode('down');
    for (let i = 2; i < 6; i++) cluster.set('/a', String(i));
    cluster.oldest = 4;
    left.node.mood = 'up';
    expect(await watching).toBe(2);
    expect(terminal.errors).toMatch(
      /^doozer: changes after revision 1 have been compacted; the oldest available revision is 4\nError: .*: it has been compacted; .* \(TOO_LATE\)\n$/,
    );
  });
});
