// Cuts the power at every disk operation while a new epoch starts. The directory must be entirely
// in the old epoch or the new one.

import { expect, test } from 'vitest';
import { checkTree } from '../../../../sim/checkers/tree/invariants.ts';
import {
  clusterId,
  clusterTime,
  createPrng,
  decodeUtf8,
  type Lineage,
  limits,
  logIndex,
  type Membership,
  term,
  utf8,
} from '../../../../src/base/index.ts';
import { path, slotPath } from '../../../../src/core/paths/index.ts';
import type { EntryPayload } from '../../../../src/core/raft/index.ts';
import {
  apply,
  type Command,
  defaultTreeLimits,
  fileAt,
  sessionsVersion,
  type TreeState,
} from '../../../../src/core/tree/index.ts';
import { systemRandom } from '../../../../src/io/system/index.ts';
import { encodeEnvelope, toChange } from '../../../../src/protocol/index.ts';
import { loadState } from '../../../../src/server/lifecycle/recovery.ts';
import { startEpoch } from '../../../../src/server/lifecycle/restore/epoch.ts';
import { openWal, walDefaults } from '../../../../src/server/wal/index.ts';
import { envelopeOf } from '../../../support/envelope.ts';
import {
  allLost,
  type MemoryDisk,
  memoryDisk,
  randomSurvival,
} from '../../../support/memory-disk.ts';
import { scale } from '../../../support/scale.ts';
import {
  identity,
  makeHardState,
  me,
  other,
  persist,
  recordingLogger,
  small,
} from '../../wal/support.ts';

const lineage: Lineage = { clusterId: clusterId('CLUSTERAAAAAAAAA'), epoch: 1, epochId: '' };
const files = 12;
class PowerCut extends Error {}

const membership = (voters: readonly (typeof me)[], learners: readonly (typeof me)[] = []) =>
  ({
    voters,
    outgoing: null,
    learners,
    learnersNext: [],
    parked: [],
    addresses: new Map([...voters, ...learners].map((id) => [id, `${id.slice(0, 5)}:1`])),
  }) satisfies Membership;

const payloads = (of: Membership): EntryPayload[] => {
  const command = (body: Command): EntryPayload => ({
    kind: 'command',
    bytes: encodeEnvelope(envelopeOf(body)),
  });
  const set = (at: string, text: string) =>
    command({ kind: 'set', path: path(at), body: utf8(text), guard: -1 });
  return [
    { kind: 'membership', membership: membership([me]) },
    command({
      kind: 'found',
      lineage,
      name: 'test',
      behaviourVersion: sessionsVersion,
      limits: defaultTreeLimits,
      files: [
        { path: slotPath('0'), body: utf8(me) },
        { path: slotPath('1'), body: utf8('') },
      ],
    }),
    { kind: 'membership', membership: of },
    ...Array.from({ length: files }, (_, i) => set(`/kept/${i}`, `${i}`)),
  ];
};

/** Creates a data directory whose log ends with the given membership. */
async function createDataDirectory(of: Membership): Promise<MemoryDisk> {
  const disk = memoryDisk();
  const wal = await openWal({ disk, logger: recordingLogger(), options: small });
  await wal.initialiseDirectory({ ...identity, lineage });
  await wal.recover();
  const entries = payloads(of).map((payload, i) => ({
    index: logIndex(i + 1),
    term: term(3),
    time: clusterTime(i + 1),
    ...payload,
  }));
  await wal.log.save(persist({ hardState: makeHardState(3), entries }));
  await wal.stop();
  return disk;
}

const parts = (disk: MemoryDisk) => ({
  disk,
  random: systemRandom(),
  logger: recordingLogger(),
});

/** Recovers the state that a node would start with. */
async function recoverState(disk: MemoryDisk) {
  const wal = await openWal({ disk, logger: recordingLogger(), options: walDefaults });
  try {
    const recovered = await wal.recover();
    let state: TreeState = await loadState({
      recovered,
      snapshots: wal.snapshots,
      values: wal.values,
    });
    for (const entry of recovered.entries) state = apply(state, toChange(entry)).state;
    checkTree(state);
    return { state, suspect: recovered.suspect, term: recovered.hardState.term };
  } finally {
    await wal.stop();
  }
}

const readKeptFiles = (state: TreeState): string[] =>
  Array.from({ length: files }, (_, i) =>
    decodeUtf8(fileAt(state, path(`/kept/${i}`))?.body ?? utf8('gone')),
  );
const allKept = Array.from({ length: files }, (_, i) => `${i}`);

test('a power cut at any operation leaves the old epoch or the new one, and the command can be repeated @slow', async () => {
  const two = membership([me, other]);
  const counted = await createDataDirectory(two);
  let operations = 0;
  counted.watch = () => {
    operations++;
  };
  await startEpoch(parts(counted), async () => true);
  expect(operations).toBeGreaterThan(20);
  const seen = new Set<number>();
  for (let cut = 1; cut <= operations; cut++) {
    for (const survival of [
      allLost,
      randomSurvival(createPrng(cut)),
      randomSurvival(createPrng(1000 + cut)),
    ].slice(0, scale(3, 2))) {
      const disk = await createDataDirectory(two);
      let left = cut;
      disk.watch = () => {
        if (--left === 0) throw new PowerCut('cut');
      };
      await startEpoch(parts(disk), async () => true).catch((error: unknown) => {
        if (!(error instanceof PowerCut)) throw error;
      });
      disk.watch = () => {};
      disk.crash(survival);
      const { state, suspect } = await recoverState(disk);
      expect([readKeptFiles(state), suspect]).toEqual([allKept, null]);
      const epoch = state.lineage?.epoch ?? 0;
      seen.add(epoch);
      expect(state.membership.voters).toEqual(epoch === 1 ? [me, other] : [me]);
      expect(state.revision > limits.epochJump).toBe(epoch === 2);
      const again = await startEpoch(parts(disk), async () => true);
      expect(again.to.epoch).toBe(epoch + 1);
      expect(readKeptFiles((await recoverState(disk)).state)).toEqual(allKept);
    }
  }
  expect([...seen].sort()).toEqual([1, 2]);
});

test('new-epoch reports that the survivor of two voters has every acknowledged write but the survivor of three may not, and also works on a spare', async () => {
  const third = 'NODECCCCCCCCCCCC' as typeof me;
  const hasAllAcknowledgedWrites = async (of: Membership) =>
    (await startEpoch(parts(await createDataDirectory(of)), async () => false))
      .hasAllAcknowledgedWrites;
  expect(await hasAllAcknowledgedWrites(membership([me, other]))).toBe(true);
  expect(await hasAllAcknowledgedWrites(membership([me, other, third]))).toBe(false);
  const disk = await createDataDirectory(membership([other], [me]));
  const plan = await startEpoch(parts(disk), async () => true);
  expect([plan.hasAllAcknowledgedWrites, plan.voters]).toEqual([false, [other]]);
  const { state } = await recoverState(disk);
  expect(state.membership.voters).toEqual([me]);
  // The node must take a slot, or the cluster would have no voter.
  expect(decodeUtf8(fileAt(state, slotPath('0'))?.body ?? utf8('none'))).toBe(me);
});

test('a dry run changes nothing, and a removed node is rejected', async () => {
  const disk = await createDataDirectory(membership([me, other]));
  await startEpoch(parts(disk), async () => false);
  const { state, term: termOf } = await recoverState(disk);
  expect([state.lineage, state.membership.voters, termOf]).toEqual([lineage, [me, other], 3]);
  const gone = await createDataDirectory(membership([other]));
  await expect(startEpoch(parts(gone), async () => true)).rejects.toThrow(
    'its node was removed from the cluster',
  );
});
