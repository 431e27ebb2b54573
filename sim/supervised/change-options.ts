// The operator changes between `--keep`, `--save` and neither, by the three steps of the guide.
import { must } from '../../src/base/index.ts';
import { sleep } from '../until.ts';
import { Violation } from '../witness.ts';
import type { RunCheckers } from './checkers.ts';
import { emptyDisk } from './disk.ts';
import type { Faults } from './faults.ts';
import type { Host } from './host.ts';
import { type Site, tickMs } from './site.ts';
import { formatSaveName, StoreModel } from './store-model.ts';

/** The faults that can strike the first start with the new options. */
const interruptions = [
  'killAtEffect',
  'killAtEffect',
  'powerLoss',
  'storeAway',
  'diskFull',
  'partition',
];
const startMsMax = 600_000;

/** Performs the first two steps. The caller then starts the standbys. */
export async function changeOptions(
  site: Site,
  hosts: readonly Host[],
  checkers: RunCheckers,
  faults: Faults,
): Promise<void> {
  const { prng, store, world } = site;
  const active = must(
    hosts.find((host) => host === checkers.lastHost),
    'the active machine',
  );
  const { contents } = active.disk.directory;
  await sleep(world, prng.below(90_000));
  for (const host of [...hosts.filter((other) => other !== active), active]) {
    host.stopRun(emptyDisk.run.stopOptions);
    while (host.isSupervised || host.program !== null) await sleep(world, tickMs);
  }
  await sleep(world, 2 * tickMs);
  checkers.onOptionsChanged();
  const isFenced =
    site.config.data === 'none' ? prng.below(2) === 0 : site.config.data !== 'fenced';
  site.config = { ...site.config, data: isFenced ? 'fenced' : 'unfenced' };
  world.trace(() => `-- the options change to ${site.config.data}`);
  for (const host of hosts) retireRecords(host, store.id);
  Object.assign(store, new StoreModel(), { id: `${store.id}2` });
  // The operator made the first save by hand, while the program was still running.
  if (!isFenced) store.add({ holder: 0, count: 0, contents, isFinal: true, atMs: 0 });
  if (prng.below(2) === 0) {
    // The operator begins on the wrong machine.
    hosts.find((host) => host !== active)?.startRun();
    await sleep(world, prng.below(30_000));
  }
  active.startRun();
  await sleep(world, prng.below(2000));
  const endFault = faults.inject(interruptions[prng.below(interruptions.length)] ?? '', active);
  await sleep(world, prng.below(30_000));
  endFault();
  await awaitFirstSave(site, active);
}

/** Each option has its own records, so the new one starts without any. */
function retireRecords(host: Host, store: string): void {
  const { contents, counts, inode, mark, starts } = host.disk.directory;
  const holder = mark?.holder ?? 0;
  const save = { store, name: formatSaveName({ holder, count: counts[holder] ?? 0 }) };
  host.writeDirectory({
    ...emptyDisk.directory,
    contents,
    inode,
    formerCopy: { starts, note: null, save },
  });
}

async function awaitFirstSave({ cluster, store, world }: Site, host: Host): Promise<void> {
  const endMs = world.nowMs + startMsMax;
  while (cluster.last?.saves[store.id] === undefined) {
    if (world.nowMs > endMs)
      throw new Violation(
        'progress',
        `${host.name} does not start with its new options (${host.readProblem()})`,
      );
    if (!host.isSupervised) host.startRun();
    const question = host.disk.run.views[0]?.question;
    // The checkers are not notified, because this choice permits no loss.
    if (question) host.writeRun({ answers: { [question.id]: 'local' } });
    await sleep(world, 2000);
  }
}
