import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { Campaign } from '../support/campaign.ts';
import { type DrillPlan, minuteMs } from '../support/plan.ts';
import type { Scratch } from '../support/processes.ts';
import type { Reporter } from '../support/reporter.ts';
import { expect, pause } from '../support/wait.ts';
import type { TaskFault } from './worker.ts';
import { shardCount, type Worker, Workers } from './workers.ts';

export const drillPlan: DrillPlan = {
  needs: [],
  inAll: 'concurrent',
  timeoutMs: () => 5 * minuteMs,
};

const lengthMs = 3000;

export async function drill(
  scratch: Scratch,
  reporter: Reporter,
  argv: readonly string[],
): Promise<void> {
  const campaign = await Campaign.bootstrap(scratch, reporter, argv, { voters: 3 });
  const workers = new Workers(scratch, reporter);
  const options = { lengthMs, progressTimeoutMs: 2000, stopTimeoutMs: 1000 };
  const settings = { addresses: campaign.addresses, count: shardCount, options };
  const startStable = (name: string): Worker =>
    workers.start(name, { ...settings, options: { ...options, restartMs: 10_000 } });
  const fleet = ['a', 'b', 'c'].map(startStable);
  await workers.observe('the start', () => ({ among: fleet, moved: [shardCount] }));

  const link = await openLink(scratch, campaign.cluster.address(0));
  const departures: Record<string, (worker: Worker) => unknown> = {
    'a clean stop': stop,
    'a crash': ({ child }) => child.kill('SIGKILL'),
    'a pause': ({ child }) => child.kill('SIGSTOP'),
    'a task that ignores its signal': async (worker) => {
      inject(worker, { kind: 'deaf', shard: workers.shardsOf(worker)[0] ?? 0 });
      await pause(100);
      await stop(worker);
    },
    'a cut': link.cut,
  };
  for (const [title, depart] of Object.entries(departures)) {
    let extra = fleet[0] as Worker;
    await workers.observe('a join', () => {
      extra = workers.start(title, { ...settings, addresses: [link.address] });
      return { among: [...fleet, extra], moved: [16] };
    });
    const fenced = title === 'a clean stop' ? {} : { fenced: extra };
    await workers.observe(title, async () => {
      await depart(extra);
      return { among: fleet, moved: [16], ...fenced };
    });
    if (title !== 'a pause') continue;
    await workers.observe('the return from the pause', () => {
      extra.child.kill('SIGCONT');
      return { among: [...fleet, extra], moved: [16] };
    });
    await workers.observe('a clean stop', () =>
      stop(extra).then(() => ({ among: fleet, moved: [16] })),
    );
  }

  await workers.observe('a rolling restart', async () => {
    for (const [i, worker] of fleet.entries()) {
      await stop(worker);
      fleet[i] = startStable(worker.name);
      await once(fleet[i].child, 'message');
    }
    return { among: fleet, moved: [0], restarted: shardCount };
  });
  const [first] = fleet as [Worker];
  for (const kind of ['throws', 'hangs'] as const)
    await workers.observe(`a task that ${kind}`, () => {
      inject(first, { kind, shard: workers.shardsOf(first)[0] ?? 0 });
      const outcome =
        kind === 'hangs' ? { moved: [1, 2], fenced: first } : { moved: [0], restarted: 1 };
      return { among: fleet, ...outcome };
    });
  await workers.observe('the next trial of that shard', () => ({ among: fleet, moved: [1] }));
  await workers.observe('a wrong count and a repeated name', async () => {
    const [wrong, twin] = [workers.start('wrong', { ...settings, count: 32 }), startStable('a')];
    await once(wrong.child, 'close');
    expect(/of 32.* of 64/.test(wrong.errors), 'a wrong count fails with both values');
    await pause(1000);
    await stop(twin);
    return { among: fleet, moved: [0] };
  });

  // Without `restartMs`, which would hide a needless move.
  await workers.observe('a replacement of all workers', async () => {
    await Promise.all(fleet.map(stop));
    fleet.splice(0, 3, ...['x', 'y', 'z'].map((name) => workers.start(name, settings)));
    return { among: fleet, moved: [shardCount] };
  });
  await workers.observe('an outage of three lease lengths', async () => {
    await Promise.all(campaign.nodeIndexes.map((node) => campaign.kill(node)));
    await pause(3 * lengthMs);
    for (const node of campaign.nodeIndexes) campaign.start(node);
    return { among: fleet, moved: [0], restarted: shardCount };
  });
  workers.checkCheckpoints();
}

async function stop({ child }: Worker): Promise<void> {
  child.kill('SIGTERM');
  const [status] = await once(child, 'close');
  expect(status === 0, 'a worker stops with status 0');
}

const inject = ({ child }: Worker, fault: TaskFault): unknown => child.send(fault);

/** Relays connections to `target`. After `cut`, it drops all data without closing them. */
async function openLink(
  scratch: Scratch,
  target: string,
): Promise<{ address: string; cut: () => void }> {
  const { hostname, port } = new URL(`tcp://${target}`);
  let isCut = false;
  const server = createServer({ noDelay: true }, (near) => {
    const far = connect({ host: hostname, port: Number(port), noDelay: true });
    for (const [from, to] of [
      [near, far],
      [far, near],
    ] as const) {
      from.on('data', (chunk) => isCut || to.write(chunk));
      from.on('error', () => undefined).on('close', () => isCut || to.destroy());
      scratch.atEnd(async () => void from.destroy());
    }
  });
  await once(server.listen(0, '127.0.0.1').unref(), 'listening');
  const cut = (): void => {
    isCut = true;
  };
  return { address: `127.0.0.1:${(server.address() as AddressInfo).port}`, cut };
}
