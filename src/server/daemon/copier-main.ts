// Entry point of the copier process, which runs beside a node. It has no state of its own: after a
// restart it requests from the node whatever it has not stored yet.
import { writeFileSync } from 'node:fs';
import { ClusterError, limits } from '../../base/index.ts';
import type { TlsTexts } from '../../io/interfaces/index.ts';
import { Copier, Upkeep } from '../backup/index.ts';
import { copierWorld } from './copier-parts.ts';
import { type CopierOrders, type FromCopier, noReport, type ToCopier } from './copier-process.ts';
import { turnElsewhere, turnHere } from './turn-process.ts';

/** Runs the copier until its parent node exits. */
export function runCopier(): void {
  // Ignore signals sent to the process group or unit. The node handles them and may still need its
  // last writes copied. SIGUSR1 would open Node's debugger.
  const names = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGUSR1', 'SIGUSR2'] as const;
  for (const name of names) process.on(name, () => {});
  // A normal exit would block on a hung backup directory.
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
      // Retry, because the key file may appear later, for example when a disk is mounted.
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

/** @throws ERR_BAD_ARGUMENT if the store URL or the key file is invalid. */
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

/**
 * Makes the OOM killer choose this process before the node. Does nothing if the system does not
 * allow that.
 */
function endFirst(): void {
  try {
    writeFileSync('/proc/self/oom_score_adj', '1000');
  } catch {}
}
