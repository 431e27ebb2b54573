// Stall scenarios with large numbers of leases, sessions and locks.
import { poll } from '../../lib/rig.mjs';
import { range, transaction } from './probe.mjs';

async function grant(raw, count, lengthMs, window = 0) {
  const leases = [];
  while (leases.length < count) {
    const requests = range(Math.min(4096, count - leases.length), () => ({
      kind: 'grant',
      lengthMs,
      window,
    }));
    for (const { lease } of await raw.run(requests)) leases.push(lease);
  }
  return leases;
}

const isGone = (probe, path) => async () => (await probe.client.stat(path)) === null;

export const leaseScenarios = [
  {
    name: 'leases',
    figures: ['grant90000LeasesMs', 'keepAliveAllMs', 'healthOfManyLeasesMs'],
    run: async (probe) => {
      const raw = await probe.connectRaw();
      const leases = await probe.stall('grant90000LeasesMs', () => grant(raw, 90_000, 600_000));
      const keepAlives = range(870, (i) => {
        const first = (i % 87) * 1024;
        return { kind: 'keepAlive', leases: leases.slice(first, first + 1024), renew: true };
      });
      await probe.stall('keepAliveAllMs', () => raw.ask(keepAlives));
      await probe.stall('healthOfManyLeasesMs', async () => {
        await probe.client.admin.health();
        await (await fetch(`http://${probe.address}/metrics`)).text();
      });
    },
  },
  {
    name: 'expiry',
    figures: ['revokeDeepFilesMs', 'expire20000LeasesMs'],
    run: async (probe) => {
      const raw = await probe.connectRaw();
      const [lease] = await grant(raw, 1, 600_000);
      const paths = (n) => range(128, (i) => `/r/${n}-${i}${'/a'.repeat(2000)}`);
      await raw.run(
        range(8, (n) => transaction('set', paths(n), { lease })),
        1,
      );
      await probe.stall('revokeDeepFilesMs', () => raw.run([{ kind: 'revoke', lease }]));
      const leases = await grant(raw, 20_000, 30_000);
      await raw.run(leases.map((id) => ({ kind: 'set', path: `/e/${id}`, lease: id })));
      await probe.stall('expire20000LeasesMs', () =>
        poll('the files to be deleted', isGone(probe, '/e')),
      );
    },
  },
  {
    name: 'sessions',
    figures: ['fullSessionWindowsMs', 'revokeSessionsMs'],
    run: async (probe) => {
      const raw = await probe.connectRaw();
      const sessions = await grant(raw, 40, 600_000, 1024);
      const writes = sessions.flatMap((session) =>
        range(1024, (i) => ({ kind: 'set', path: '/s', session, seq: 1024 - i, ackedBelow: 1 })),
      );
      await probe.stall('fullSessionWindowsMs', () => raw.run(writes));
      await probe.stall('revokeSessionsMs', () =>
        raw.run(sessions.map((lease) => ({ kind: 'revoke', lease }))),
      );
    },
  },
  {
    name: 'locks',
    figures: ['lock3000WaitersMs'],
    run: (probe) =>
      probe.stall('lock3000WaitersMs', () =>
        Promise.all(range(3000, async () => (await probe.client.lock('/hot')).release())),
      ),
  },
];
