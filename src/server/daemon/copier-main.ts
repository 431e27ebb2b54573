// The process that copies beside a node. It has nothing to lose: what it did not store it asks of its node again.
import { writeFileSync } from 'node:fs';
import { ClusterError, limits } from '../../base/index.ts';
import type { TlsTexts } from '../../io/interfaces/index.ts';
import { Copier, Upkeep } from '../backup/index.ts';
import { copierWorld } from './copier-parts.ts';
import { type CopierOrders, type FromCopier, noReport, type ToCopier } from './copier-process.ts';
import { turnElsewhere, turnHere } from './turn-process.ts';

/** Copies until the node that started it is gone. */
export function runCopier(): void {
  // A signal to the whole group, or to the unit, is the node's to answer: there may be something left to copy.
  // SIGUSR1 would open Node's debugger.
  const names = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGUSR1', 'SIGUSR2'] as const;
  for (const name of names) process.on(name, () => {});
  // An orderly exit would wait for a folder that hangs.
  process.on('disconnect', () => process.kill(process.pid, 'SIGKILL'));
  endFirst();
  let begun: Promise<Begun | null> | null = null;
  let tls: TlsTexts | null = null;
  let failingSinceMs: number | null = null;
  const begin = (orders: CopierOrders) => {
    begun = startCopier(orders, () => tls).catch((error: unknown) => {
      if (!(error instanceof ClusterError)) throw error;
      failingSinceMs ??= Date.now();
      tell({
        kind: 'report',
        report: { ...noReport, behindMs: Date.now() - failingSinceMs, trouble: error.message },
        store: '',
        keyFingerprint: null,
      });
      // A key file may come later, as a disk does that is mounted.
      setTimeout(() => begin(orders), limits.backupRetryMsMax);
      return null;
    });
  };
  process.on('message', (message: ToCopier) => {
    switch (message.kind) {
      case 'begin':
        ({ tls } = message.orders);
        begin(message.orders);
        return;
      case 'tls':
        ({ tls } = message);
        return;
      case 'flush':
        void begun
          ?.then((it) => {
            it?.upkeep.stop();
            return it?.copier.flush();
          })
          .then(() => tell({ kind: 'flushed' }));
        return;
      case 'peer':
        void begun?.then((it) => it?.copier.peerReported(message.progress));
        return;
      case 'expedite':
        void begun?.then((it) => it?.copier.expedite());
        return;
      case 'turn':
        void turnHere(message);
    }
  });
}

const tell = (message: FromCopier): void => {
  process.send?.(message, undefined, undefined, () => {});
};

type Begun = { readonly copier: Copier; readonly upkeep: Upkeep };

/** @throws ERR_BAD_ARGUMENT about the store's name or the key file. */
async function startCopier(orders: CopierOrders, tls: () => TlsTexts | null): Promise<Begun> {
  const { address, backup } = orders;
  const world = await copierWorld(orders, tls);
  const { clock, key, logger, store } = world;
  const about = { store: store.name, keyFingerprint: key?.fingerprint ?? null };
  const copier = new Copier({
    ...world,
    everyMs: backup.everyMs,
    address,
    told: (report) =>
      tell({ kind: 'report', report: { ...report, proof: upkeep.proof }, ...about }),
  });
  const upkeep = new Upkeep({
    clock,
    address,
    isCopying: () => copier.report().state === 'copying',
    turn: (turn, signal) => turnElsewhere({ ...orders, tls: tls() }, turn, { signal, logger }),
  });
  copier.start();
  upkeep.start();
  return { copier, upkeep };
}

/** When memory runs out it is this process that ends, and not the node. Where that is not allowed it goes on as it is. */
function endFirst(): void {
  try {
    writeFileSync('/proc/self/oom_score_adj', '1000');
  } catch {}
}
