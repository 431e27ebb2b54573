import type { StoredOptions } from '../../src/agent/run-loop/index.ts';
import type {
  KeptView,
  LastRun,
  LocalCopy,
  OperatorAnswers,
  RunOrder,
  ShownState,
  StopOptions,
  StoredPhase,
} from '../../src/agent/run-state/index.ts';
import { type Contents, noContents } from './contents.ts';

export type StoredLock = {
  readonly cluster: number;
  readonly boot: string;
  readonly token: number;
  readonly endMs: number;
};

/** The files of the run directory that are never synced. */
export type RunFiles = {
  readonly order: RunOrder;
  readonly stopOptions: StopOptions;
  readonly state: ShownState | null;
  readonly phase: StoredPhase | null;
  readonly refusal: string | null;
  readonly lock: StoredLock | null;
  readonly known: LastRun | null;
  readonly views: readonly KeptView[];
  readonly answers: OperatorAnswers;
  readonly options: StoredOptions;
};

export type Mark = {
  readonly holder: number;
  readonly state: 'held' | 'loaded' | 'left';
  readonly boot: string;
};

/** The data, and the durable records that belong to it. */
export type Directory = {
  /** Changes when the directory is replaced. */
  readonly inode: number;
  readonly contents: Contents;
  readonly starts: readonly string[];
  readonly mark: Mark | null;
  /** The latest attempted save of each holder. Commands count theirs under holder 0. */
  readonly counts: Readonly<Record<number, number>>;
  readonly isUnchecked: boolean;
  /** The records of the option that the operator has replaced. */
  readonly formerCopy?: LocalCopy | null;
};

/** Immutable, so that a disk image is a reference. */
export type Disk = { readonly run: RunFiles; readonly directory: Directory };

export const emptyDisk: Disk = {
  run: {
    order: 'run',
    stopOptions: { stopMs: null, isForced: false },
    state: null,
    phase: null,
    refusal: null,
    lock: null,
    known: null,
    views: [],
    answers: {},
    options: { sources: [], ranWithout: false, starts: [] },
  },
  directory: {
    inode: 0,
    contents: noContents,
    starts: [],
    mark: null,
    counts: {},
    isUnchecked: false,
  },
};
