// A simulated disk with one process at a time, for tests that issue operations one by one.

import { forEachFile } from '../../sim/disk/directory-tree.ts';
import { SimDisk } from '../../sim/disk/disk.ts';
import { FileImage } from '../../sim/disk/image.ts';
import { MountedDisk } from '../../sim/disk/mounted.ts';
import type { SimProcess } from '../../sim/process.ts';
import { decodeUtf8, must, utf8 } from '../../src/base/index.ts';
import type { Disk, DiskFile } from '../../src/io/interfaces/index.ts';
import { rejectUnknownOptions } from '../support/options.ts';
import { Stage } from './stage.ts';

export const sector = 512;

export class DiskBench extends Stage {
  readonly sim: SimDisk;
  user: SimProcess;
  disk: Disk;

  constructor(seed: number, { slowMs = 0, tailMs = 0, ...unknown } = {}) {
    rejectUnknownOptions(unknown);
    super(seed);
    this.sim = new SimDisk(this.world, 'n1', { slowMs, tailMs });
    this.#restartProcess();
  }

  async create(path: string, bytes: Uint8Array | string = ''): Promise<DiskFile> {
    const file = must(await this.done(this.disk.open(path, 'create')), 'a created file is open');
    const body = typeof bytes === 'string' ? utf8(bytes) : bytes;
    if (body.length > 0) await this.done(file.write(0, [body]));
    return file;
  }

  /** Creates a file and makes both its contents and its name durable. */
  async durable(path: string, bytes: Uint8Array | string): Promise<DiskFile> {
    const slash = path.lastIndexOf('/');
    const directory = slash < 0 ? '' : path.slice(0, slash);
    if (directory !== '') await this.done(this.disk.makeDirectory(directory));
    const file = await this.create(path, bytes);
    await this.done(file.sync());
    await this.done(this.disk.syncDirectory(directory));
    return file;
  }

  powerCut(): void {
    this.user.end();
    this.sim.powerCut();
    this.#restartProcess();
  }

  kill(): void {
    this.user.end();
    this.sim.onProcessEnded();
    this.#restartProcess();
  }

  #restartProcess(): void {
    this.user = this.process();
    this.disk = new MountedDisk(this.sim, this.user);
  }

  /** Returns the contents that a process would read, or `null` if the file does not exist. */
  peek(path: string): Uint8Array | null {
    const file = this.sim.directoryTree.find(path);
    return file instanceof FileImage ? file.read(0, file.size) : null;
  }

  text(path: string): string | null {
    const bytes = this.peek(path);
    return bytes === null ? null : decodeUtf8(bytes);
  }

  paths(): string[] {
    const paths: string[] = [];
    forEachFile(this.sim.directoryTree.root, (path) => paths.push(path));
    return paths;
  }
}

export const filled = (bytes: number, value: number): Uint8Array =>
  new Uint8Array(bytes).fill(value);
