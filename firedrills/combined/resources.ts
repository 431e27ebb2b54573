// Samples the memory and descriptors of each long-running process, and the use of each disk.
import { appendFileSync, readdirSync, readFileSync, statfsSync } from 'node:fs';
import type { Host } from './host.ts';

const mib = 2 ** 20;
const columnCount = 6;
const programs = [
  ['node', /doozerd\.js --config|^doozerd --config|^doozerd$/],
  ['copier', /copier/],
  ['gateway', /doozer(\.js)? gateway/],
  ['supervisor', /doozer(\.js)? run /],
  ['service', /service\.ts/],
  ['client', /client\.ts/],
] as const;

function readProcess(
  pid: number,
): [program: string, memoryMib: number, descriptors: number] | null {
  try {
    const command = readFileSync(`/proc/${pid}/cmdline`, 'utf8').replaceAll('\0', ' ').trim();
    const [program] = programs.find(([, pattern]) => pattern.test(command)) ?? [];
    if (program === undefined || /^(nsenter|\S*sh) /.test(command)) return null;
    const kib = Number(/^VmRSS:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]);
    return [program, kib / 1024, readdirSync(`/proc/${pid}/fd`).length];
  } catch {
    return null;
  }
}

export class ResourceLog {
  readonly #file: string;
  readonly #series = new Map<string, { second: number; value: number }[]>();
  #lastSecond = 1;

  /** `file` receives every sample as CSV. */
  constructor(file: string) {
    this.#file = file;
  }

  async sample(hosts: readonly Host[], second: number): Promise<void> {
    this.#lastSecond = Math.max(1, second);
    const add = (name: string, value: number): void => {
      appendFileSync(this.#file, `${Math.round(second)},${name},${Math.round(value)}\n`);
      this.#series.set(name, [...(this.#series.get(name) ?? []), { second, value }]);
    };
    for (const host of hosts) {
      for (const [program, memoryMib, descriptors] of (await host.listPids())
        .map(readProcess)
        .filter((one) => one !== null)) {
        add(`${host.name} ${program} MiB`, memoryMib);
        add(`${host.name} ${program} descriptors`, descriptors);
      }
      if (host.diskPath === null) continue;
      const { bfree, blocks, bsize } = statfsSync(host.diskPath);
      add(`${host.name} disk MiB`, ((blocks - bfree) * bsize) / mib);
    }
  }

  /** Returns a table with the maximum of each figure in each sixth of the run. */
  format(): string {
    const ends = Array.from(
      { length: columnCount },
      (_, i) => ((i + 1) * this.#lastSecond) / columnCount,
    );
    const rows = [...this.#series].sort().map(([name, samples]) => [
      name,
      ...ends.map((end, i) => {
        const values = samples
          .filter(({ second }) => second > (ends[i - 1] ?? -1) && second <= end + 0.001)
          .map(({ value }) => value);
        return values.length === 0 ? '-' : `${Math.round(Math.max(...values))}`;
      }),
    ]);
    return [['maximum until', ...ends.map((end) => `${Math.round(end)} s`)], ...rows]
      .map(
        (row) =>
          `${row.map((cell, i) => (i === 0 ? cell.padEnd(32) : cell.padStart(8))).join('')}\n`,
      )
      .join('');
  }
}
