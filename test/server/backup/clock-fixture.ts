import { createBackupFixture } from './fixture.ts';

/** Writes once a second, and records the correct time shortly after each write. */
export async function createClockFixture(options) {
  const staged = await createBackupFixture(options);
  const { clock, fakeCluster, copier } = staged;
  const trueFromMs = fakeCluster.wallFrom;
  const { one } = copier();
  const write = async (count) => {
    const moments = [];
    for (let i = 0; i < count; i++) {
      fakeCluster.set('/a', String(fakeCluster.index));
      moments.push({
        wallMs: trueFromMs + clock.now() + 500,
        revision: fakeCluster.state.revision,
      });
      await clock.advance(1000);
    }
    return moments;
  };
  const stepClock = async (ms) => {
    fakeCluster.wallFrom += ms;
    // The copier reads the clock with its next response.
    await clock.advance(1100);
  };
  const at = async ({ wallMs }) => {
    const { state, clockWarning } = await staged.restored({ kind: 'time', wallMs });
    return { revision: state.revision, clockWarning };
  };
  return { ...staged, one, write, stepClock, at };
}
