// Runs a node (`node`), its copier, or a command of `doozer`, with shorter schedules and smaller caches.
import { enableCompileCache, flushCompileCache } from 'node:module';
import { steadyHeap } from '../../../firedrills/support/usage.ts';
import { limits } from '../../../src/base/index.ts';
import { compileCache } from '../../../tools/lib/files.mjs';

enableCompileCache(compileCache);
steadyHeap();
Object.assign(limits, {
  proxyWaitMs: 50,
  pinIdleSeconds: 1,
  pinLingerSeconds: 1,
  webSamplesMax: 2,
  cursorBytesMax: 32 * 1024,
  keptEveryMs: 50,
  keptPruneMs: 200,
  backupFirstCheckMs: 500,
  backupMaintenanceMs: 1000,
  backupFullMs: 1000,
  backupGraceMs: 1000,
  backupMergedGraceMs: 1000,
});

const argv = process.argv.slice(2);
if (argv[0] === 'node') {
  const { ForgottenViews } = await import('../../../src/server/node/reads/forgotten-views.ts');
  // This guard would hide a cache of an old view from the table.
  Object.assign(ForgottenViews.prototype, { trackState() {}, trackView() {} });
  // The last chunk of each undo log is always retained, so short ones steady the heap.
  const { UndoChunk } = await import('../../../src/core/tree/storage/undo.ts');
  const { recordWrite } = UndoChunk.prototype;
  UndoChunk.prototype.recordWrite = function (path, was, bytes, isDeletion) {
    return recordWrite.call(this, path, was, bytes + 32 * 1024, isDeletion);
  };
  // The link to a removed member lasts for two election timeouts, which are very long here.
  const { Peers } = await import('../../../src/server/node/peers/peers.ts');
  const { expireRemovedMembers } = Peers.prototype;
  Peers.prototype.expireRemovedMembers = function () {
    expireRemovedMembers.call(this, Number.POSITIVE_INFINITY);
  };
  const { startDaemon } = await import('../../../src/server/daemon/index.ts');
  flushCompileCache();
  const daemon = await startDaemon(JSON.parse(process.env.DAEMON_OPTIONS));
  process.on('SIGTERM', () => daemon.stop().then(() => process.exit()));
} else {
  const program = argv[0] === 'copier' ? 'copier' : 'doozer';
  await (await import(`../../../src/cli/launch/${program}-program.ts`)).run(argv);
}
