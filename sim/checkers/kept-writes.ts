// Checks the rule `keptWrites`: each acknowledged write is in a node's log or in a copy in `aside/`, and
// such a copy raises the alarm if no log has the write. It reads the disks, so that it also applies after
// the other checkers have given up.
import { ClusterError, createPrng, type NodeId } from '../../src/base/index.ts';
import { parsePath } from '../../src/core/paths/index.ts';
import { dataDirNames, previewRecovery, readIdentity } from '../../src/server/wal/index.ts';
import { forEachFile } from '../disk/directory-tree.ts';
import type { PowerCutMode } from '../disk/image.ts';
import { memoryDisk } from '../disk/memory-disk.ts';
import type { Machine } from '../machine.ts';
import { type InstanceId, Violation } from '../witness.ts';

/** The directory of the writes that this rule follows. Each has a file of its own, which nothing deletes. */
export const keptDirectory = '/kept';

type Files = ReadonlyMap<string, Uint8Array>;
type MachineName = InstanceId['machineName'];

type Revert = {
  readonly machineName: MachineName;
  readonly nodeId: NodeId;
  /** `announced` means that the node learnt of the revert before it participated. */
  phase: 'passive' | 'announced' | 'participated';
  /** The machines whose handshakes have revealed it since the node participated. */
  readonly detectedBy: Set<MachineName>;
};

/** The writes of `lost` are exempt, unless one of `remaining` has them. */
type Exemption = { readonly lost: Files; readonly remaining: readonly Files[] };

export class KeptWritesChecker {
  readonly #machines: readonly Machine[];
  readonly #acknowledged: string[] = [];
  readonly #reverts: Revert[] = [];
  readonly #exemptions: Exemption[] = [];

  constructor(machines: readonly Machine[]) {
    this.#machines = machines;
  }

  onAcknowledged(path: string): void {
    this.#acknowledged.push(path);
  }

  /** Exempts the writes that no directory has once `replace` has changed the machine's. */
  replaceDirectory(machine: Machine, copiedId: NodeId | null, replace: () => void): void {
    const lost = capture(machine, 'all kept');
    replace();
    const remaining = this.#machines.map((each) => capture(each, 'all lost'));
    this.#exemptions.push({ lost, remaining });
    if (copiedId === null) return;
    const revert = { machineName: machine.name, nodeId: copiedId, detectedBy: new Set<string>() };
    this.#reverts.push({ ...revert, phase: 'passive' });
  }

  onParticipation({ machineName, node }: InstanceId): void {
    for (const revert of this.#reverts) {
      if (
        revert.phase === 'passive' &&
        revert.machineName === machineName &&
        revert.nodeId === node
      )
        revert.phase = 'participated';
    }
  }

  /** A handshake has shown `by` that the directory of `id`, which may be its own, is outdated. */
  onDetected(by: InstanceId, id: NodeId): void {
    for (const revert of this.#reverts) {
      if (revert.nodeId !== id) continue;
      if (revert.phase === 'participated') revert.detectedBy.add(by.machineName);
      else if (revert.machineName === by.machineName) revert.phase = 'announced';
    }
  }

  /** Exempts what a node discards or sets aside while it cannot know of a revert. */
  onDiscard({ machineName }: InstanceId): void {
    const isUnaware = this.#reverts.some(
      ({ phase, detectedBy }) => phase === 'participated' && !detectedBy.has(machineName),
    );
    const machine = this.#machines.find(({ name }) => name === machineName);
    if (isUnaware && machine !== undefined)
      this.#exemptions.push({ lost: capture(machine, 'all kept'), remaining: [] });
  }

  /** Returns the number of acknowledged writes that are only in `aside/`. */
  async check(): Promise<number> {
    const copies = await this.#read(this.#machines.map((each) => capture(each, 'all kept')));
    const isIn = (path: string, isWanted: (copy: ReadCopy) => boolean): boolean =>
      copies.some((copy) => isWanted(copy) && copy.paths.has(path));
    const outside = this.#acknowledged.filter((path) => !isIn(path, ({ isAside }) => !isAside));
    const unreported = new Set(outside.filter((path) => !isIn(path, ({ isMarked }) => isMarked)));
    for (const { lost, remaining } of this.#exemptions) {
      if (unreported.size === 0) break;
      const [before, after] = [await this.#read([lost]), await this.#read(remaining)];
      for (const path of unreported) {
        const has = ({ paths }: ReadCopy): boolean => paths.has(path);
        // A copy raises no alarm for a write that the cluster still had when it was set aside.
        if (
          before.some(has) &&
          !after.some((copy) => has(copy) && (copy.isMarked || !copy.isAside))
        )
          unreported.delete(path);
      }
    }
    const [path] = unreported;
    if (path === undefined) return outside.filter((one) => isIn(one, () => true)).length;
    const where = isIn(path, () => true) ? 'only in a copy that raises no alarm' : 'on no disk';
    throw new Violation('keptWrites', `the acknowledged write of ${path} is ${where}`);
  }

  /** Checks that no copy raises the alarm. For runs in which no disk has lost data. */
  checkNoAlarm(): void {
    for (const { name, disk } of this.#machines) {
      forEachFile(disk.directoryTree.root, (path) => {
        if (path.endsWith(dataDirNames.unmerged))
          throw new Violation('keptWrites', `${name} has ${path}, although no disk has lost data`);
      });
    }
  }

  async #read(disks: readonly Files[]): Promise<ReadCopy[]> {
    const copies: ReadCopy[] = [];
    for (const copy of disks.flatMap(splitCopies))
      copies.push({ ...copy, paths: await findPaths(copy.files, this.#acknowledged) });
    return copies;
  }
}

type Copy = { readonly files: Files; readonly isAside: boolean; readonly isMarked: boolean };
type ReadCopy = Copy & { readonly paths: ReadonlySet<string> };

function capture({ disk }: Machine, mode: PowerCutMode): Files {
  const files = new Map<string, Uint8Array>();
  forEachFile(disk.directoryTree.copyAfterPowerCut(createPrng(0), mode), (path, image) => {
    if (!/^(reserve|headroom)|prepared/.test(path)) files.set(path, image.read(0, image.size));
  });
  return files;
}

/** Returns the node's own data, and each copy in `aside/`. */
function splitCopies(files: Files): Copy[] {
  const groups = new Map<string, Map<string, Uint8Array>>([['', new Map()]]);
  for (const [path, bytes] of files) {
    const [prefix = ''] = /^aside\/[^/]+\//.exec(path) ?? [];
    groups.set(prefix, (groups.get(prefix) ?? new Map()).set(path.slice(prefix.length), bytes));
  }
  const own = groups.get('') ?? new Map<string, Uint8Array>();
  const getTopName = (path: string): string => path.replace(/\/.*/, '');
  return [...groups].map(([prefix, moved]) => {
    // The node was stopped while it moved its files, and would complete that at its next start.
    const isUnfinished = prefix.endsWith('/next/') || !moved.has(dataDirNames.identity);
    const movedNames = new Set([...moved.keys()].map(getTopName));
    const left = isUnfinished ? [...own].filter(([path]) => !movedNames.has(getTopName(path))) : [];
    const isAside = prefix !== '' && !isUnfinished;
    return {
      files: new Map([...left, ...moved]),
      isAside,
      isMarked: moved.has(dataDirNames.unmerged),
    };
  });
}

async function findPaths(files: Files, paths: readonly string[]): Promise<Set<string>> {
  const disk = memoryDisk(files);
  try {
    const identity = await readIdentity(disk);
    if (identity === null) return new Set();
    const { state } = await previewRecovery(disk, identity);
    const exists = (text: string): boolean => {
      const path = parsePath(text);
      return path !== null && state.files.get(path) !== undefined;
    };
    return new Set(paths.filter(exists));
  } catch (error) {
    if (error instanceof ClusterError) return new Set();
    throw error;
  }
}
