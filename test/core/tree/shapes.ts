// Builds trees whose data has a given shape, and measures the memory that they retain.
import { logIndex, noLease, sessionId } from '../../../src/base/index.ts';
import {
  apply,
  type Command,
  createSnapshotDecoder,
  defaultTreeLimits,
  encodeSnapshot,
  internAuthor,
  stateUsage,
  type TreeState,
} from '../../../src/core/tree/index.ts';
import { undoWritesMax } from '../../../src/core/tree/storage/undo.ts';
import { decodeEnvelope, encodeEnvelope } from '../../../src/protocol/index.ts';
import { envelopeOf } from '../../support/envelope.ts';
import { measureMemory } from '../../support/heap.ts';
import { rejectUnknownOptions } from '../../support/options.ts';
import { Driver } from './driver.ts';
import { del, put, txn } from './etcd/support.ts';

export type Shape = {
  readonly api: 'native' | 'etcd';
  /** The length of each name in a path. */
  readonly nameLengths: readonly number[];
  /** How many consecutive files share their first name. Their other names differ. */
  readonly filesPerDirectory: number;
  /** One in this many files has a short path instead, or none if 0. */
  readonly shortOneIn: number;
  readonly valueBytes: number;
  /** 0 for no leases. */
  readonly filesPerLease: number;
  /** The lengths of the values that overwrite other files between two new ones. */
  readonly overwrites: readonly number[];
  /** One in this many files remains at the end. */
  readonly keptOneIn: number;
  /** Whether the etcd history keeps every change, instead of only the last few. */
  readonly keepsHistory: boolean;
  /** When the tree is replaced with its own snapshot, relative to the deletions. */
  readonly restart: 'never' | 'before' | 'after';
};

const plainShape: Shape = {
  api: 'native',
  nameLengths: [8],
  filesPerDirectory: 1,
  shortOneIn: 0,
  valueBytes: 1,
  filesPerLease: 0,
  overwrites: [],
  keptOneIn: 1,
  keepsHistory: false,
  restart: 'never',
};

/** Applies commands as a node does: each is decoded from the bytes of its entry. */
export class Tree {
  state: TreeState;
  /** The files and directories that were deleted. */
  deletedCount = 0;

  constructor() {
    const driver = new Driver();
    driver.found({}, defaultTreeLimits);
    this.state = driver.state;
  }

  run(command: Command, inSession?: { session: number; seq: number; ackedBelow: number }): any {
    const { appliedIndex, appliedTerm: term, clusterTime: time } = this.state;
    const envelope = decodeEnvelope(
      encodeEnvelope({
        ...envelopeOf(command),
        by: internAuthor('a-program', '192.0.2.1'),
        wallSeconds: 1_800_000_000,
        ...(inSession && { ...inSession, session: sessionId(inSession.session) }),
      }),
    );
    const index = logIndex(appliedIndex + 1);
    const body = { kind: 'command', envelope } as const;
    const { state, reply } = apply(this.state, { index, term, time, body });
    this.state = state;
    if (reply?.kind === 'refused' || reply?.outcome?.kind === 'rejected')
      throw new Error(`the command was refused: ${reply.detail ?? reply.outcome.reason}`);
    return reply;
  }

  set(path: string, length: number, lease = noLease): void {
    const body = new Uint8Array(length).fill(120);
    this.run({ kind: 'set', path, body, guard: -1, ...(lease !== noLease && { lease }) });
  }

  /** Each map retains its last changes, whatever its size. This replaces them with small ones. */
  flushUndoLogs(): void {
    const path = '/last/a/b/c/d/e/f/g/h/i';
    for (let n = 0; n < undoWritesMax / 2; n++) {
      const { lease } = this.run({ kind: 'grant', lengthMs: 60_000, window: 0 });
      this.run({ kind: 'revoke', lease });
      this.set(path, 0);
      this.run({ kind: 'delete', path, guard: -1 });
    }
  }

  restart(): void {
    const decoder = createSnapshotDecoder();
    for (const chunk of encodeSnapshot(this.state)) decoder.push(chunk);
    this.state = decoder.finish();
  }
}

function createApi(tree: Tree, { api, keepsHistory }: Shape) {
  if (api === 'native') {
    return {
      grant: () => tree.run({ kind: 'grant', lengthMs: 60_000, window: 0 }).lease,
      set: (path, length, lease) => tree.set(path, length, lease),
      delete: (path) => tree.run({ kind: 'delete', path, guard: -1 }),
    };
  }
  const act = (action) => tree.run({ kind: 'etcd', action });
  act({ kind: 'enable', historyBytesMax: keepsHistory ? 2 ** 30 : 16 * 1024 });
  let lastId = 2n ** 62n;
  return {
    grant: () => {
      act({ kind: 'grant', id: ++lastId, ttlSeconds: 60 });
      return lastId;
    },
    set: (key, length, lease = 0n) => act(txn(put(key, 'x'.repeat(length), { lease }))),
    delete: (key) => act(txn(del(key))),
  };
}

/** Returns a tree whose estimate was about `bytes` before the deletions. */
export function buildTree(given: Partial<Shape>, bytes: number): Tree {
  rejectUnknownOptions(given, Object.keys(plainShape));
  const shape = { ...plainShape, ...given };
  const tree = new Tree();
  const api = createApi(tree, shape);
  const toPath = (n: number): string => {
    const firstId = shape.nameLengths.length > 1 ? Math.floor(n / shape.filesPerDirectory) : n;
    if (n % shape.shortOneIn === 0) return `/d/${firstId.toString(36)}.${n}`;
    const names = shape.nameLengths.map((length, level) =>
      (level === 0 ? firstId : n).toString(36).padEnd(length, '-'),
    );
    return `/d/${names.join('/')}`;
  };
  let count = 0;
  for (let lease; stateUsage(tree.state) < bytes; count++) {
    if (count % shape.filesPerLease === 0) lease = api.grant();
    api.set(toPath(count), shape.valueBytes, lease);
    for (const [i, length] of shape.overwrites.entries()) api.set(`/busy/${i}`, length);
  }
  if (shape.restart === 'before') tree.restart();
  const countEntries = (): number => tree.state.files.size + tree.state.directories.size;
  const countBefore = countEntries();
  for (let n = 0; n < count; n++) if (n % shape.keptOneIn !== 0) api.delete(toPath(n));
  tree.deletedCount = countBefore - countEntries();
  if (shape.restart === 'after') tree.restart();
  if (shape.api === 'etcd' && !shape.keepsHistory)
    for (let n = 0; n < 2048; n++) api.set('/last', 0);
  return tree;
}

/** Returns the estimate of a tree, and the memory that is freed when its state is dropped. */
export async function measureTree(tree: Tree): Promise<{ estimated: number; real: number }> {
  tree.flushUndoLogs();
  const estimated = stateUsage(tree.state);
  const before = await measureMemory();
  tree.state = null;
  return { estimated, real: before - (await measureMemory()) };
}
