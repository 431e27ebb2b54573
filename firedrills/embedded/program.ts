// An application with an embedded node: `node program.ts DIRECTORY ADDRESS ADDRESS...`, with its
// own address first. It communicates with the drill over IPC.
import { ClusterError } from '../../src/client/connect/index.ts';
import { startNode } from '../../src/server/embed/index.ts';
import { nowMs } from '../support/wait.ts';
import type { FromProgram, ToProgram } from './messages.ts';

const [data = '', listen = '', ...others] = process.argv.slice(2);
const concurrency = 4;
/**
 * The lease length: three times the longest time that the event loop is blocked, as
 * docs/guides/embedding.md advises.
 */
const leaseMs = 15_000;

const send = (message: FromProgram): void => {
  process.send?.(message);
};
process.on('disconnect', () => process.exit());

const node = await startNode({ listen, seed: [listen, ...others], data, logLevel: 'error' });
const client = await node.connect();
const lease = await client.grant(leaseMs);
let isOver = false;
let done = 0;
let longestMs = 0;
let failed: string[] = [];

process.on('message', (message: ToProgram) => {
  switch (message.kind) {
    case 'block': {
      const untilMs = nowMs() + message.ms;
      while (nowMs() < untilMs);
      send({ kind: 'blocked' });
      break;
    }
    case 'tell':
      send({ kind: 'seen', seen: { done, failed, longestMs, isLeaseLost: lease.lost.aborted } });
      done = 0;
      longestMs = 0;
      failed = [];
      break;
    case 'stop':
      isOver = true;
  }
});

/** Alternates writes and reads. */
async function work(name: string): Promise<void> {
  for (let i = 0; !isOver; i++) {
    const fromMs = nowMs();
    try {
      if (i % 2 === 0) await client.set(`/drill/${name}`, String(i));
      else await client.get(`/drill/${name}`);
      done++;
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      failed.push(error.code);
    }
    longestMs = Math.max(longestMs, nowMs() - fromMs);
  }
}

send({ kind: 'ready', id: node.id });
await Promise.all(Array.from({ length: concurrency }, (_, i) => work(`${node.id}-${i}`)));
await client.close();
await node.stop();
process.disconnect?.();
