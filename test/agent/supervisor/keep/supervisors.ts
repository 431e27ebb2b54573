import type { ClusterSnapshot } from '../../../../src/agent/run-loop/index.ts';
import type { LastRun } from '../../../../src/agent/run-state/index.ts';
import { planStart } from '../../../../src/agent/run-state/plan-start.ts';
import { writeAnswer } from '../../../../src/agent/supervisor/keep/choices.ts';
import { createDataSync } from '../../../../src/agent/supervisor/keep/create-data-sync.ts';
import { readKeptViews } from '../../../../src/agent/supervisor/keep/views.ts';
import { RunDirectory } from '../../../../src/agent/supervisor/run-directory.ts';
import { never, sealing } from './machines.ts';

/** A minimal cluster: the token of the current lock, and the record of the last run. */
export class Cluster {
  token = 0;
  note: string | null = null;
  last: LastRun | null = null;

  /** `gate` runs before each request. */
  async read(gate = async () => {}): Promise<ClusterSnapshot> {
    await gate();
    const { last, note } = this;
    const write = async (run, token) => {
      await gate();
      if (this.last !== last || (token ?? this.token) !== this.token)
        throw new Error('the lock was lost');
      if (last?.id !== run.id) this.note = `cluster ${run.id}`;
      this.last = run;
    };
    return { lineage: 'cluster', note, last, hasWaiters: false, write };
  }
}

/** Returns the state directory of the machine that has the kept directory `root`. */
export const stateOf = (root: string) => `${root}.state`;

/** Returns the data side of a new supervisor, whose calls stand in for the decisions of `step`. */
export function supervisor(state: string, options) {
  const { beforeSaveCommand = null, boot = state, cluster = null, commands = null, gate } = options;
  const directories = (options.directories ?? []).map((one) => ({ sealing, ...one }));
  const run = new RunDirectory(state, 'shop');
  run.create();
  const lines: string[] = [];
  const data = createDataSync(
    { directories: () => directories, commands, beforeSaveCommand },
    {
      runDirectory: run,
      boot,
      log: (line) => lines.push(line),
      createEnv: () => ({}),
      readCluster: cluster && (() => cluster.read(gate)),
    },
  );
  let token = cluster?.token ?? 0;
  const hasLock = () => token === (cluster?.token ?? 0);
  const view = () => readKeptViews(run)[0];
  const prepare = async (isRestart, signal) => {
    const event = await data.inspect(isRestart, signal);
    if (event.kind !== 'inspected') return event.kind === 'prepared';
    const context = { name: 'shop', isFenced: commands === null, isSettled: true };
    const plan = planStart(event.facts, { ...context, wasInterrupted: false, gaveWayTo: null });
    return (await data.prepare(plan, token, signal)).kind === 'prepared';
  };
  const save = async (isFinal) => {
    const { kind } = await data.save({ token, isFinal, signal: never, hasLock });
    if (kind === 'saved') await data.publish(token, hasLock).catch(() => undefined);
    return kind === 'saved';
  };
  return {
    data,
    lines,
    view,
    /** Takes the lock and prepares the data. Like the next three, it returns false on failure. */
    start(signal = never) {
      if (cluster !== null) token = ++cluster.token;
      return prepare(false, signal);
    },
    restart: () => prepare(true, never),
    save: () => save(false),
    saveFinal: () => save(true),
    choose: (choice) => writeAnswer(run, view().question, choice),
  };
}
