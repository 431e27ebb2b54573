// The types that the parts of a supervised run share.
import type { LastRun, RunConfig, RunState } from '../../src/agent/run-state/index.ts';
import type { Prng } from '../../src/base/index.ts';
import type { World } from '../world.ts';
import type { ClusterModel } from './cluster-model.ts';
import type { Directory, Disk, RunFiles } from './disk.ts';
import type { Save, StoreModel } from './store-model.ts';

/** Processes poll, and programs take an order, at this interval. */
export const tickMs = 500;

/** The faults of a machine that last for a while. Each has a count, because they can overlap. */
export type Condition =
  | 'partitioned'
  | 'storeRefuses'
  | 'storeHangs'
  | 'storeLosesResponses'
  | 'diskFull'
  | 'diskFrozen'
  | 'idle'
  | 'unhealthy'
  | 'crashing'
  | 'noVariables'
  | 'noSuccessor';

/** How the command on a machine differs from that on the others. */
export type Mistake = 'noData' | 'otherStore';

export type Program = { readonly startedAtMs: number; exitsAtMs: number };

/** A machine, as its supervisor and the checkers see it. */
export type Machine = {
  readonly name: string;
  readonly disk: Disk;
  /** The options of the run that was started last, which its successors inherit. */
  readonly config: RunConfig;
  readonly mistake: Mistake | null;
  /** `null` while the machine is off. */
  readonly boot: { readonly id: string; readonly atMs: number } | null;
  readonly uptimeMs: number;
  readonly isConnected: boolean;
  readonly program: Program | null;
  /** True if the current run has been connected to a cluster that was then replaced. */
  readonly hasKnownOldCluster: boolean;
  supervisor: {
    readonly state: RunState | null;
    readonly token: number | null;
    readonly isConnected: boolean;
  } | null;
  hasWatchdog: boolean;
  /** A `--save` or `--load` command, which outlives the supervisor that started it. */
  command: object | null;
  has(condition: Condition): boolean;
  trace(text: string): void;
  writeRun(changes: Partial<RunFiles>): void;
  writeDirectory(changes: Partial<Directory>): void;
  flush(file: 'known' | 'options'): void;
  startProgram(token: number): void;
  killProgram(): void;
  watchLease(endMs: number): void;
  onRunEnded(): void;
};

/** A fault that removes the evidence by which a machine could tell older data from newer. */
export type Damage = 'store' | 'cluster' | 'image' | 'directory' | 'options';

/** Receives what really happens. The checkers implement it. */
export type Observer = {
  readonly hasSaveFailed: boolean;
  onDamage(damage: Damage): void;
  onForcedStop(): void;
  onLogged(host: Machine, line: string): void;
  onLoading(host: Machine, token: number): void;
  onLoadBegun(host: Machine): void;
  onProgramStarted(host: Machine, token: number): void;
  onOrderTaken(host: Machine): void;
  onStored(host: Machine, save: Save): void;
  onRecorded(run: LastRun): void;
  onLockReleased(host: Machine, isConnected: boolean): void;
  onStopReported(host: Machine, isSaved: boolean, usedFraction: number): void;
};

/** Everything that the machines of a run share. */
export type Site = {
  readonly world: World;
  readonly prng: Prng;
  /** The options that the operator means to use. */
  config: RunConfig;
  readonly leaseMs: number;
  /** The longest transfer of a save or a load. */
  readonly transferMsMax: number;
  readonly cluster: ClusterModel;
  readonly store: StoreModel;
  readonly checkers: Observer;
  readonly fail: (error: unknown) => void;
};
