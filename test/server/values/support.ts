// A tree whose values are on a simulated disk, without a node around it.
import { concatBytes, utf8 } from '../../../src/base/index.ts';
import { path } from '../../../src/core/paths/index.ts';
import { diskValuesVersion, emptyTree, encodeSnapshot } from '../../../src/core/tree/index.ts';
import {
  LocalSnapshot,
  loadSnapshot,
  toPortableSnapshot,
  ValueCleaner,
  ValueFiles,
  Values,
  valueDefaults,
} from '../../../src/server/values/index.ts';
import { Driver } from '../../core/tree/driver.ts';
import { DiskBench } from '../../sim/disk-bench.ts';

const options = {
  ...valueDefaults,
  valueCacheBytes: 0,
  diskValueBytesMin: 4,
  valueFileBytesMin: 1000,
};

export const toSource = (bytes) => ({
  sizeBytes: bytes.length,
  read: async (at, length) => bytes.subarray(at, at + length),
  close: async () => {},
});

export class StoreBench extends DiskBench {
  readonly tree = new Driver(emptyTree(), false);
  /** Applies the same commands, and keeps its values in memory. */
  readonly model = new Driver(emptyTree(), false);
  values: Values;
  /** The published snapshot, and the model's state at that point. */
  stored = null;
  options = options;

  static async create(seed = 1, { treeLimits = {}, ...overrides } = {}): Promise<StoreBench> {
    const bench = new StoreBench(seed, { slowMs: 1 });
    bench.options = { ...options, ...overrides };
    for (const driver of [bench.tree, bench.model]) driver.found({}, treeLimits, diskValuesVersion);
    await bench.restart();
    bench.apply({ kind: 'etcd', action: { kind: 'enable', historyBytesMax: 2 ** 20 } });
    return bench;
  }

  async restart(): Promise<void> {
    this.values = new Values(await this.done(ValueFiles.open(this.disk, this.options)));
    if (this.stored !== null) {
      this.tree.state = await this.done(loadSnapshot(this.values, toSource(this.stored.bytes)));
      this.model.state = this.stored.modelState;
    }
    this.values.events = {
      onDamage: async () => {},
      onFatalError: (error) => {
        throw error;
      },
    };
  }

  apply(command): void {
    this.model.command(command);
    const { state, events } = this.tree.command(command);
    this.values.adoptWritten(state, events);
  }

  set(name: string, text: string): void {
    this.apply({ kind: 'set', path: path(name), body: utf8(text), guard: -1 });
  }

  file = (name: string) => this.tree.state.files.get(path(name));

  read(file, caches = true): Promise<string> {
    return new Promise((resolve, reject) =>
      this.values.load(
        [file],
        (error) => (error ? reject(error) : resolve(Buffer.from(file.body).toString())),
        caches,
      ),
    );
  }

  /** Writes a snapshot, and then cleans. */
  async checkpoint(): Promise<void> {
    // A node's history keeps the previous value of the last event alive, and this bench has none.
    this.set('/mark', '');
    const { census } = await this.writeSnapshot();
    const cleaner = new ValueCleaner(this.values, async () => true);
    await cleaner.deleteDeadFiles(census, 0);
    await cleaner.moveLiveValues(census, false);
  }

  async writeSnapshot(): Promise<LocalSnapshot> {
    const [snapshot, modelState] = [
      new LocalSnapshot(this.values, this.tree.state),
      this.model.state,
    ];
    const chunks = [];
    await snapshot.writeAll({
      write: async (chunk) => void chunks.push(chunk),
      finish: async () => {
        this.stored = { bytes: concatBytes(chunks), modelState };
      },
    });
    return snapshot;
  }

  /** Returns true if the stored snapshot with its values equals the model's snapshot. */
  async isIntact(): Promise<boolean> {
    const portable = await toPortableSnapshot(toSource(this.stored.bytes), this.values);
    const bytes = await this.done(portable.read(0, portable.sizeBytes));
    await this.done(portable.close());
    return Buffer.concat([...encodeSnapshot(this.stored.modelState)]).equals(bytes);
  }
}
