import { mkdir, open, readdir, readFile, rename, stat, unlink } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { errorMessage, limits } from '../../base/index.ts';
import { onAbort, pause } from '../../io/async/index.ts';
import type { Clock, Logger } from '../../io/interfaces/index.ts';
import { codeOf } from '../../io/system/index.ts';
import type { Table } from './table.ts';
import { readTable, type SavedTable, tableText } from './table-text.ts';

/**
 * The age at which a temporary file is assumed to be left over from a killed process, and is
 * removed.
 */
const leftMs = 60_000;
/** The maximum fraction of time spent writing. */
const writingShare = 0.05;

/**
 * Caches the table on disk. Writes are atomic, so a killed gateway leaves either the old table or
 * the new one.
 */
export class TableFile {
  readonly #path: string;
  readonly #clock: Clock;
  readonly #logger: Logger;
  #trouble = '';

  constructor(path: string, clock: Clock, logger: Logger) {
    this.#path = path;
    this.#clock = clock;
    this.#logger = logger;
  }

  /** Returns the saved table, or `null` if it is missing or unusable. Logs why it is unusable. */
  async read(): Promise<SavedTable | null> {
    await this.#tidy();
    let why: string;
    try {
      const table = readTable(await readFile(this.#path, 'utf8'));
      if (typeof table !== 'string') return table;
      why = table;
    } catch (error) {
      if (codeOf(error) === 'ENOENT') return null;
      why = errorMessage(error);
    }
    this.#logger.error({ file: this.#path, reason: why }, 'ignoring the saved table');
    return null;
  }

  /** Writes the table after each change until `signal` aborts, and then once more. */
  async keep(table: Table, signal: AbortSignal): Promise<void> {
    let changed = new AbortController();
    const wake = (): void => changed.abort();
    const unlisten = table.onChange(wake);
    onAbort(signal, wake);
    while (!signal.aborted) {
      await pause(this.#clock, limits.tableSignMs, changed.signal);
      changed = new AbortController();
      // Skip the rate limit, so that the first table is written as soon as it exists.
      if (!table.isKnown) continue;
      const startMs = this.#clock.now();
      await this.#write(table);
      const tookMs = this.#clock.now() - startMs;
      await pause(this.#clock, Math.max(limits.tableWriteMs, tookMs / writingShare), signal);
    }
    unlisten();
    await this.#write(table);
  }

  async #write(table: Table): Promise<void> {
    const saved = table.saved(Date.now());
    let trouble = '';
    try {
      if (saved !== null) await replaceFile(this.#path, tableText(saved));
    } catch (error) {
      trouble = errorMessage(error);
    }
    if (trouble === this.#trouble) return;
    this.#trouble = trouble;
    const file = this.#path;
    if (trouble === '') this.#logger.info({ file }, 'saving the table works again');
    else this.#logger.error({ file, reason: trouble }, 'failed to save the table');
  }

  async #tidy(): Promise<void> {
    const folder = dirname(this.#path);
    const names = await readdir(folder).catch(() => []);
    for (const name of names) {
      if (!name.startsWith(`${basename(this.#path)}.`) || !name.endsWith(ending)) continue;
      const path = join(folder, name);
      const { mtimeMs } = await stat(path).catch(() => ({ mtimeMs: Number.POSITIVE_INFINITY }));
      if (Date.now() - mtimeMs > leftMs) await unlink(path).catch(() => undefined);
    }
  }
}

const ending = '.new';

/**
 * Replaces a file atomically. The temporary name includes the pid, because several gateways may
 * share the file.
 */
async function replaceFile(path: string, text: string): Promise<void> {
  const temporary = `${path}.${process.pid}${ending}`;
  await mkdir(dirname(path), { recursive: true, mode: 0o700 });
  const file = await open(temporary, 'w', 0o600);
  try {
    await file.writeFile(text);
    // Without the sync, a power failure could leave the renamed file empty.
    await file.sync();
  } finally {
    await file.close();
  }
  await rename(temporary, path);
}
