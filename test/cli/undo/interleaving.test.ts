// @slow
// Interleaves commands, web edits, undos and undos of undos with other clients, and compares them with a model.
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, it, vi } from 'vitest';
import { createPrng, limits } from '../../../src/base/index.ts';
import { doozer } from '../../../src/cli/doozer/main.ts';
import { put } from '../../../src/client/connect/index.ts';
import { Requests } from '../../../src/client/transport/requests.ts';
import { TestNodes } from '../../server/daemon/support/test-nodes.ts';
import { scale } from '../../support/scale.ts';
import { eventually } from '../../support/until.ts';
import { FakeTerminal } from '../fake-terminal.ts';
import { Scenario } from './scenario.ts';

const nodes = new TestNodes();
afterEach(async () => {
  vi.restoreAllMocks();
  await nodes.end();
});

const writeKinds = new Set(['set', 'delete', 'deleteTree', 'transact', 'count']);
const stepsPerSeed = 12;

it.each([
  ['history', scale(100, 6)],
  ['backup', scale(20, 2)],
])(
  'undos stack, and revert exactly what is in force, from the %s',
  async (source, seedCount) => {
    const url = nodes.data('store');
    const program = join(import.meta.dirname, '../../../bin/doozerd.js');
    const keep = { everyMs: 1e9, dailyMs: 1e9 };
    const historyRevisions = 100;
    if (source === 'backup') {
      mkdirSync(url);
      await doozer(['backup', 'init', url], new FakeTerminal(''));
    }
    const daemon = await nodes.start('a', {
      minVoters: 1,
      web: '127.0.0.1:0',
      isWebAddressExplicit: true,
      webEdit: true,
      ...(source === 'history'
        ? {
            dataDirectory: null,
            eventSeconds: 3600,
          }
        : {
            backup: { url, keyFile: null, everyMs: 50, keep, program },
            historyRevisions,
            eventSeconds: 0,
          }),
    });
    const worker = await nodes.client(daemon);
    // Commands then need several requests, between which other clients write.
    vi.spyOn(limits, 'transactionOperationsMax', 'get').mockReturnValue(4);
    vi.spyOn(limits, 'deleteTreeStepFilesMax', 'get').mockReturnValue(2);
    let active: Scenario | undefined;
    const { runCall } = Requests.prototype;
    vi.spyOn(Requests.prototype, 'runCall').mockImplementation(function (request, call) {
      const send = () => runCall.call(this, request, call);
      return active && writeKinds.has(request.kind)
        ? active.aroundWrite(send, this.getChangeId())
        : send();
    });

    const scenarios = Array.from(
      { length: seedCount },
      (_, seed) => new Scenario(`/seed${seed}`, createPrng(seed), daemon, worker),
    );
    const initialBodies = new Map<Scenario, Record<string, string>>();
    const usesWeb = ({ prng }: Scenario) => source === 'history' && prng.below(3) === 0;
    for (active of scenarios) {
      await active.fill();
      initialBodies.set(active, active.bodies);
      for (let n = 0; n < stepsPerSeed; n++) {
        const isMine = active.prng.below(5) > 0;
        const recent = active.listUndoable().slice(-4);
        if (recent.length === 0 || active.prng.below(5) < 3) await active.runRandom(isMine);
        else {
          const isForced = recent.some(active.isOverwritten) && active.prng.below(2) === 0;
          const target = active.pick(isForced ? recent.filter(active.isOverwritten) : recent);
          await active.undo(target, isMine, !isForced && usesWeb(active), isForced);
          if (source === 'history') await active.checkList();
        }
        if (source === 'history' && active.prng.below(2) === 0) await active.checkLast();
      }
    }
    if (source === 'backup') {
      const after = await worker.revision();
      for (let n = 0; n <= historyRevisions; n += 4)
        await worker.transact({ ifTrue: [...'abcd'].map((name) => put(`/filler/${name}`, '')) });
      const query = { glob: '/**', unit: 'revision', after, includesBodies: false };
      await eventually(() => expect(worker.admin.history(query)).rejects.toThrow('does not reach'));
      await eventually(async () => {
        const terminal = new FakeTerminal('');
        expect(await doozer(['backup', 'get', url, '/filler/a'], terminal)).toBe(0);
      });
    }
    const counts = { fromSource: 0, exclusive: 0, restored: 0, changed: 0, forced: 0 };
    for (active of scenarios) {
      const others = active.commands.filter(({ isMine }) => !isMine);
      const shared = new Set(others.flatMap(({ writes }) => [...writes.keys()]));
      const mine = active.listUndoable().filter(({ isMine }) => isMine);
      for (const command of mine.toReversed()) {
        const isForced = active.isOverwritten(command) && active.prng.below(2) === 0;
        const notices = await active.undo(command, true, !isForced && usesWeb(active), isForced);
        if (notices.includes(`from the ${source}`)) counts.fromSource++;
      }
      for (const path of new Set(mine.flatMap(({ writes }) => [...writes.keys()]))) {
        if (shared.has(path)) continue;
        expect(active.bodies[path], path).toBe(initialBodies.get(active)[path]);
        counts.exclusive++;
      }
      counts.restored += active.counts.restored;
      counts.changed += active.counts.changed;
      counts.forced += active.counts.forced;
    }
    for (const name of source === 'history' ? ['chosen', 'refused'] : [])
      expect(
        scenarios.filter(({ lastCounts }) => lastCounts[name] > 0).length,
        name,
      ).toBeGreaterThan(1);
    for (const [name, count] of Object.entries(counts))
      expect(count, name).toBeGreaterThanOrEqual(seedCount);
  },
  scale(2_700_000, 300_000),
);
