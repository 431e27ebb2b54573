import { readdir, readFile, stat, unlink } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { errorMessage, limits } from '../../base/index.ts';
import { onAbort, pause } from '../../io/async/index.ts';
import { createDirectories, replaceFile } from '../../io/directories/index.ts';
import type { Clock, Logger } from '../../io/interfaces/index.ts';
import { systemErrorCode } from '../../io/system/index.ts';
import type { GatewayTable } from './table.ts';
import { formatTable, parseTable, type SavedTable } from './table-format.ts';

/**
 * The age at which a temporary file is assumed to be left over from a killed process, and is
 * removed.
 */
const staleTemporaryMs = 60_000;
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
  #lastError = '';

  constructor(path: string, clock: Clock, logger: Logger) {
    this.#path = path;
    this.#clock = clock;
    this.#logger = logger;
  }

  /** Returns the saved table, or `null` if it is missing or unusable. Logs why it is unusable. */
  async read(): Promise<SavedTable | null> {
    await this.#removeStaleTemporaries();
    let reason: string;
    try {
      const table = parseTable(await readFile(this.#path, 'utf8'));
      if (typeof table !== 'string') return table;
      reason = table;
    } catch (error) {
      if (systemErrorCode(error) === 'ENOENT') return null;
      reason = errorMessage(error);
    }
    this.#logger.error({ file: this.#path, reason }, 'ignoring the saved table');
    return null;
  }

  /** Writes the table after each change until `signal` aborts, and then once more. */
  async saveOnChange(table: GatewayTable, signal: AbortSignal): Promise<void> {
    let changed = new AbortController();
    const wake = (): void => changed.abort();
    const unsubscribe = table.onChange(wake);
    onAbort(signal, wake);
    while (!signal.aborted) {
      await pause(this.#clock, limits.tableRewriteMs, changed.signal);
      changed = new AbortController();
      // Skip the rate limit, so that the first table is written as soon as it exists.
      if (!table.isLoaded) continue;
      const startMs = this.#clock.now();
      await this.#write(table);
      const tookMs = this.#clock.now() - startMs;
      await pause(this.#clock, Math.max(limits.tableWriteMs, tookMs / writingShare), signal);
    }
    unsubscribe();
    await this.#write(table);
  }

  async #write(table: GatewayTable): Promise<void> {
    const saved = table.toSavedTable(Date.now());
    let failure = '';
    try {
      if (saved !== null) await save(this.#path, formatTable(saved));
    } catch (error) {
      failure = errorMessage(error);
    }
    if (failure === this.#lastError) return;
    this.#lastError = failure;
    const file = this.#path;
    if (failure === '') this.#logger.info({ file }, 'saving the table works again');
    else this.#logger.error({ file, reason: failure }, 'failed to save the table');
  }

  async #removeStaleTemporaries(): Promise<void> {
    const directory = dirname(this.#path);
    const names = await readdir(directory).catch(() => []);
    for (const name of names) {
      if (!name.startsWith(`${basename(this.#path)}.`) || !name.endsWith(temporarySuffix)) continue;
      const path = join(directory, name);
      const { mtimeMs } = await stat(path).catch(() => ({ mtimeMs: Number.POSITIVE_INFINITY }));
      if (Date.now() - mtimeMs > staleTemporaryMs) await unlink(path).catch(() => undefined);
    }
  }
}

const temporarySuffix = '.new';

async function save(path: string, text: string): Promise<void> {
  // Several gateways may share the file.
  const replace = () => replaceFile(path, text, { suffix: `.${process.pid}${temporarySuffix}` });
  // Creating directories is synchronous, so do it only after the disk has responded.
  await replace().catch((error: unknown) => {
    if (systemErrorCode(error) !== 'ENOENT') throw error;
    createDirectories(dirname(path), 0o700);
    return replace();
  });
}
