import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import type { ClusterSnapshot } from '../../../../src/agent/run-loop/index.ts';
import type { LastRun } from '../../../../src/agent/run-state/index.ts';
import { planStart } from '../../../../src/agent/run-state/plan-start.ts';
import { writeAnswer } from '../../../../src/agent/supervisor/keep/choices.ts';
import { CopiedDirectory } from '../../../../src/agent/supervisor/keep/copied-directory.ts';
import { createDataSync } from '../../../../src/agent/supervisor/keep/create-data-sync.ts';
import { readKeptViews } from '../../../../src/agent/supervisor/keep/views.ts';
import { RunDirectory } from '../../../../src/agent/supervisor/run-directory.ts';
import { machines, never, sealing } from './machines.ts';

/** A minimal cluster: the token of the current lock, and the record of the last run. */
export class Cluster {
  token = 0;
  note: string | null = null;
  last: LastRun | null = null;
  unkept: string | null = null;

  /** `gate` runs before each request. */
  async read(gate = async () => {}): Promise<ClusterSnapshot> {
    await gate();
    const { last, note, unkept } = this;
    const write = async (run, token) => {
      await gate();
      if (this.last !== last || (token ?? this.token) !== this.token)
        throw new Error('the lock was lost');
      if (last?.id !== run.id) [this.note, this.unkept] = [`cluster ${run.id}`, null];
      this.last = run;
    };
    const writeUnkept = async (start) => (this.unkept = start);
    return { lineage: 'cluster', note, last, unkept, waiters: [], write, writeUnkept };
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
      findProgram: () => () => [],
      readCluster: cluster && (() => cluster.read(gate)),
    },
  );
  let token = cluster?.token ?? 0;
  const hasLock = () => token === (cluster?.token ?? 0);
  const view = () => readKeptViews(run)[0];
  const prepare = async (isRestart, signal) => {
    const event = await data.inspect(isRestart, token, signal);
    if (event.kind !== 'inspected') return event.kind === 'prepared';
    const context = { name: 'shop', isFenced: commands === null, owesSave: false };
    const plan = planStart(event.facts, { ...context, wasInterrupted: false, offer: null });
    return (await data.prepare(plan, token, signal)).kind === 'prepared';
  };
  const save = async (isFinal) => {
    const { kind } = await data.save({ token, isFinal, signal: never, hasLock }, () => {});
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

const readVersion = (root: string) =>
  existsSync(join(root, 'db')) ? Number(readFileSync(join(root, 'db'), 'utf8')) : 0;

/** Copies the disk of the machine with `root`, and returns a function that restores it to any machine. */
export function takeImage(root: string, paths = (one: string) => [one, stateOf(one)]) {
  const image = mkdtempSync(`${root}.image`);
  const copy = (from: string, to: string) => {
    for (const [i, path] of paths(to).entries()) {
      rmSync(path, { recursive: true, force: true });
      if (existsSync(paths(from)[i])) cpSync(paths(from)[i], path, { recursive: true });
    }
  };
  copy(root, join(image, 'disk'));
  return (to = root) => copy(join(image, 'disk'), to);
}

/** Creates a store and, unless it is `null`, a cluster, for machines whose data is one number. */
export function site(cluster: Cluster | null = new Cluster()) {
  const { folder, store } = machines();
  /** Returns a new supervisor on the machine `name`. */
  const machine = (name: string, boot = name) => {
    const { root } = folder(name);
    const one = supervisor(stateOf(root), { boot, cluster, directories: [{ root, store }] });
    const write = (version: number) => writeFileSync(join(root, 'db'), String(version));
    const saveVersion = (version: number) => {
      write(version);
      return one.save();
    };
    return { ...one, root, write, saveVersion, read: () => readVersion(root) };
  };
  /** Starts the program, and saves each of `versions`. */
  const started = async (name: string, ...versions: number[]) => {
    const one = machine(name);
    expect(await one.start(), one.lines.join('\n')).toBe(true);
    for (const version of versions) expect(await one.saveVersion(version)).toBe(true);
    return one;
  };
  /** Returns the version that the store shows, without changing it. */
  const readStored = async () => {
    const { root } = folder('reader');
    await new CopiedDirectory({ root, store, sealing }).load({ signal: never, answers: {} });
    return readVersion(root);
  };
  /** Lets `choose` decide the fault of each call, until the returned function is called. */
  const inject = (choose: typeof store.chooseFault = () => 'unreachable') => {
    store.chooseFault = choose;
    return () => {
      store.chooseFault = () => null;
    };
  };
  const countClaims = () =>
    [...store.objects.keys()].filter((n) => n.startsWith('holders/')).length;
  return { cluster, countClaims, inject, machine, readStored, started, store };
}
