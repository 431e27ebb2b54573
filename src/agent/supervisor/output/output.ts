// Captures a program's output. A relay process copies each stream from a pipe into a spool file on
// disk, so capturing continues without the supervisor. The supervisor reads the spool files twice:
// once to print them, and once to write the log.
import { closeSync, openSync, statfsSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { limits } from '../../../base/index.ts';
import { findProcessByArgument, isAlive } from '../processes.ts';
import type { RunDirectory } from '../run-directory.ts';
import { trySpawn } from '../try-spawn.ts';
import { formatCheckpoint, readCheckpoint } from './checkpoint.ts';
import { notePrefix, OutputLineReader, type Spools } from './line-reader.ts';
import { OutputLog } from './log.ts';
import { type Print, Printer } from './printer.ts';
import { startRelay } from './relay.ts';
import { Spool, type Stream, streams } from './spool.ts';

/** The descriptors for a program's standard output and standard error. */
export type OutputFds = Readonly<Record<Stream, number | 'ignore'>>;

/** The minimum interval between two space reservations for one file. */
const reserveMs = 1000;
/** How often to check whether the output relay processes of a previous supervisor have exited. */
const pollMs = 10;
/** How long the pipes may take to drain after the program has exited. */
const settleMs = 300;
/** The minimum interval between two warnings about a full disk. */
const diskNoteMs = 60_000;
/** How long the report of dropped output may take, because its reader may be the stalled one. */
const dropNoteMs = 500;

export class ProgramOutput {
  readonly #runDirectory: RunDirectory;
  readonly #relayTitlePrefix: string;
  readonly #spools: Spools;
  readonly #log: OutputLog;
  readonly #spoolReaderForLog: OutputLineReader;
  readonly #spoolReaderForPrinter: OutputLineReader;
  readonly #printer: Printer;
  readonly #print: Print;
  readonly #saveCheckpoint: () => void;
  readonly #preallocatedAtMs = new Map<string, number>();
  /**
   * Resolves when the output relay processes that this supervisor started have exited. Null before
   * the first start.
   */
  #relaysExited: Promise<unknown> | null = null;
  #diskWarnedAtMs = Number.NEGATIVE_INFINITY;

  /** Resumes where the previous supervisor stopped. `saveCheckpoint` must store `checkpoint`. */
  constructor(runDirectory: RunDirectory, print: Print, saveCheckpoint: () => void) {
    this.#runDirectory = runDirectory;
    this.#relayTitlePrefix = `relay-${runDirectory.processMarker().slice(-32)}`;
    this.#saveCheckpoint = saveCheckpoint;
    this.#print = print;
    this.#log = new OutputLog(runDirectory.path, runDirectory.writer);
    const checkpoint = readCheckpoint(runDirectory);
    const [stdout, stderr] = [
      new Spool(runDirectory.path, 'stdout', runDirectory.writer),
      new Spool(runDirectory.path, 'stderr', runDirectory.writer),
    ];
    this.#spools = { stdout, stderr };
    const ends = { stdout: stdout.endOffset, stderr: stderr.endOffset };
    const { logged, printed } = checkpoint ?? { logged: ends, printed: ends };
    this.#spoolReaderForLog = new OutputLineReader(
      this.#spools,
      logged,
      4 * limits.runOutputBytesMax,
    );
    this.#spoolReaderForPrinter = new OutputLineReader(
      this.#spools,
      printed,
      limits.runBacklogBytesMax,
    );
    this.#printer = new Printer(this.#spoolReaderForPrinter, print, saveCheckpoint);
    this.#preallocate(this.#log.path);
  }

  get checkpoint(): string {
    return formatCheckpoint({
      printed: this.#printer.printedOffsets,
      logged: this.#spoolReaderForLog.offsets,
    });
  }

  /**
   * Starts the processes that relay the program's output, then calls `start` with their pipes to
   * launch the program.
   */
  async startWithRelays<T>(start: (fds: OutputFds) => Promise<T>): Promise<T> {
    const exits: Promise<void>[] = [];
    const open = (stream: Stream): number | 'ignore' => {
      const { path } = this.#spools[stream];
      const file = openForAppend(path);
      const relay = startRelay(path, `${this.#relayTitlePrefix}-${stream}`);
      if (relay === null) {
        this.addSupervisorMessage(
          `cannot create a pipe for ${stream} with mkfifo; lines may be lost`,
        );
        return file;
      }
      if (file !== 'ignore') closeSync(file);
      exits.push(relay.exited);
      return relay.pipeWriteFd;
    };
    const fds = { stdout: open('stdout'), stderr: open('stderr') };
    this.#relaysExited = Promise.all(exits);
    this.#refreshSpools();
    try {
      return await start(fds);
    } finally {
      for (const fd of Object.values(fds)) if (fd !== 'ignore') closeSync(fd);
    }
  }

  /** Appends a supervisor message after the output so far. */
  addSupervisorMessage(line: string): void {
    this.#refreshSpools();
    this.#spoolReaderForLog.addSupervisorMessage(line);
    this.#spoolReaderForPrinter.addSupervisorMessage(line);
    this.#logAndPrint();
  }

  /** Call several times a second. */
  poll(): void {
    this.#refreshSpools();
    this.#warnIfDiskFull();
    this.#logAndPrint();
    for (const stream of streams) {
      const needed = [this.#spoolReaderForLog, this.#spoolReaderForPrinter].map((one) =>
        one.firstNeededOffset(stream),
      );
      this.#spools[stream].rotateAndTrim(Math.min(...needed));
    }
  }

  /**
   * Call after the program has exited. Waits until its last output has left the pipes, which stay
   * open for as long as any of its descendants runs.
   */
  async waitForLastOutput(): Promise<void> {
    const done = new AbortController();
    const timeout = sleep(settleMs, false, { signal: done.signal }).catch(() => false);
    const exited = this.#relaysExited ?? this.#inheritedRelaysExited(done.signal);
    const hasExited = await Promise.race([exited.then(() => true), timeout]);
    done.abort();
    this.#refreshSpools();
    if (hasExited) this.#finishLines();
    this.poll();
  }

  /** Prints the rest. Once `givenUp` resolves, it reports what is left instead. */
  async close(givenUp: Promise<unknown>): Promise<void> {
    this.poll();
    if (!(await this.#printer.close(givenUp))) await this.#reportDropped();
    this.poll();
    for (const stream of streams) this.#spools[stream].close();
  }

  async #reportDropped(): Promise<void> {
    const counts = streams.flatMap((stream) => {
      const bytes = this.#spools[stream].endOffset - this.#printer.printedOffsets[stream];
      return bytes > 0 ? [`${bytes} bytes of ${stream}`] : [];
    });
    if (counts.length === 0) return;
    // The reader may have part of the chunk that was being written.
    const text = `up to ${counts.join(' and ')} were dropped because they were not read before the stop; "doozer run --logs ${this.#runDirectory.name}" has the last lines`;
    this.#spoolReaderForLog.addSupervisorMessage(text);
    const printing = this.#print(Buffer.from(`${notePrefix}${text}\n`), 'stderr').catch(() => 0);
    await Promise.race([printing, sleep(dropNoteMs, undefined, { ref: false })]);
  }

  async #inheritedRelaysExited(signal: AbortSignal): Promise<void> {
    const relays = streams.flatMap(
      (one) => findProcessByArgument(`${this.#relayTitlePrefix}-${one}`) ?? [],
    );
    while (!signal.aborted && relays.some(isAlive)) await sleep(pollMs);
  }

  /** Terminates an unfinished last line, so that the next start does not continue it. */
  #finishLines(): void {
    const { writer } = this.#runDirectory;
    for (const spool of Object.values(this.#spools)) {
      const [last = 0x0a] = spool.read(spool.endOffset - 1, spool.endOffset);
      try {
        // Even an empty append creates the next file, which allows deleting a rotated one.
        writer.call('appendFileSync', spool.path, last === 0x0a ? '' : '\n', { mode: 0o600 });
      } catch {
        // The disk is full.
      }
    }
  }

  #refreshSpools(): void {
    for (const spool of Object.values(this.#spools))
      if (spool.refresh()) this.#preallocate(spool.path);
  }

  #logAndPrint(): void {
    let chunk = this.#spoolReaderForLog.next();
    const isNew = chunk !== null;
    for (; chunk !== null; chunk = this.#spoolReaderForLog.next()) {
      if (this.#log.append(chunk)) this.#preallocate(this.#log.path);
    }
    if (isNew) this.#saveCheckpoint();
    void this.#printer.flush();
  }

  #warnIfDiskFull(): void {
    if (performance.now() - this.#diskWarnedAtMs < diskNoteMs) return;
    try {
      if (statfsSync(this.#runDirectory.path).bavail > 0) return;
    } catch {
      return;
    }
    this.#diskWarnedAtMs = performance.now();
    this.addSupervisorMessage(
      `the disk of ${this.#runDirectory.path} is full; output may be lost until it has space`,
    );
  }

  /** Preallocates a file, so that output continues for a while on a full disk. Best effort. */
  #preallocate(path: string): void {
    const now = performance.now();
    if (now - (this.#preallocatedAtMs.get(path) ?? -reserveMs) < reserveMs) return;
    this.#preallocatedAtMs.set(path, now);
    const bytes = limits.runOutputBytesMax + limits.runOutputKeptBytes;
    trySpawn(['fallocate', '--keep-size', '--length', String(bytes), path], { stdio: 'ignore' });
  }
}

function openForAppend(path: string): number | 'ignore' {
  try {
    return openSync(path, 'a', 0o600);
  } catch {
    return 'ignore';
  }
}
