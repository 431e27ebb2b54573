import { once } from 'node:events';
import { closeSync, fstatSync, openSync, writeSync } from 'node:fs';
import { isatty, ReadStream } from 'node:tty';
import { ClusterError, errorMessage } from '../../base/index.ts';
import { writeFully } from '../../io/directories/index.ts';
import { CliError, status } from './output/cli-error.ts';
import { type ChildProgram, startChild } from './process/child.ts';
import { runEditor } from './process/editor.ts';
import { maskSecrets } from './process/process-name.ts';
import type { Signals, TerminatingSignal } from './process/signals.ts';

/**
 * A command's access to its process: streams, environment, signals and child programs. Tests pass a
 * fake.
 */
export type Terminal = {
  readonly env: Readonly<Record<string, string | undefined>>;
  /**
   * Reads all of standard input.
   *
   * @throws ERR_TOO_LARGE as soon as the input exceeds `bytesMax`, or CliError if it cannot be
   * read.
   */
  readonly readInput: (bytesMax: number) => Promise<Uint8Array>;
  /**
   * Writes to standard output, and resolves when more may be written.
   *
   * @throws ClosedOutput if the reader has closed the pipe, or CliError if the write fails
   * otherwise.
   */
  readonly write: (output: string | Uint8Array) => Promise<void>;
  /** True if standard output is a terminal rather than a file or pipe. */
  readonly isOutputTty?: boolean;
  /**
   * Replaces the progress line on standard error, or erases it for `null`. Absent if standard error
   * is not a terminal.
   */
  readonly showProgressLine?: ((line: string | null) => void) | undefined;
  /**
   * Prints `question` and reads one line from the user. Absent if the session is not interactive.
   */
  readonly prompt?: ((question: string) => Promise<string>) | undefined;
  /**
   * Returns a function like `prompt` for a command whose standard input is data, or `undefined` if
   * the process has no terminal.
   */
  readonly findTtyPrompt?: () => Terminal['prompt'];
  /** Writes a line to standard error. */
  readonly printError: (line: string) => void;
  /** Aborted when the user presses Ctrl-C, unless `interceptSignals` is active. */
  readonly interrupted: AbortSignal;
  /** Sends terminating signals to the handler instead, and returns a function that removes it. */
  readonly interceptSignals: (handler: (signal: TerminatingSignal) => void) => () => void;
  /**
   * Starts a program with this process's standard streams, and with `env` added to the environment.
   *
   * @throws CliError with the exit status that a shell would use, if the program cannot be started.
   */
  readonly startProgram: (
    words: readonly string[],
    env: Readonly<Record<string, string | undefined>>,
    needsTerminal?: boolean,
  ) => Promise<ChildProgram>;
  /** Runs the shell command `editor` on a local file, and resolves with its exit status. */
  readonly runEditor: (editor: string, file: string) => Promise<number>;
};

/** The reader closed standard output, as `head` does. The command then exits successfully. */
export class ClosedOutput extends Error {
  override readonly name = 'ClosedOutput';
}

/** Returns a terminal that discards its output once the reader has closed it. */
export const ignoringClosedOutput = (terminal: Terminal): Terminal => ({
  ...terminal,
  interrupted: terminal.interrupted,
  write: (output) =>
    terminal.write(output).catch((error: unknown) => {
      if (!(error instanceof ClosedOutput)) throw error;
    }),
});

/** Creates the terminal of this process. */
export function processTerminal({ interrupted, interceptSignals }: Signals): Terminal {
  const isStderrTty = isatty(2);
  const isOutputFile = isRegularFile(1);
  let isShown = false;
  let failure: Error | null = null;
  process.stdout.on('error', (error) => {
    failure ??= toWriteError(error);
  });
  return {
    env: process.env,
    isOutputTty: process.stdout.isTTY === true,
    readInput: (bytesMax) => {
      if (isStderrTty && isatty(0)) writeSync(2, inputPrompt);
      return readAll(process.stdin, bytesMax);
    },
    write: async (output) => {
      if (failure !== null) throw failure;
      try {
        // For a file, `process.stdout` ignores a short write, as on a nearly full disk.
        if (isOutputFile)
          writeFully(1, typeof output === 'string' ? Buffer.from(output) : output, null);
        else await writeToStream(output);
      } catch (error) {
        failure ??= toWriteError(error as NodeJS.ErrnoException);
        throw failure;
      }
    },
    printError: (line) => {
      try {
        writeSync(2, `${isShown ? eraseLine : ''}${maskSecrets(line)}\n`);
        isShown = false;
      } catch {
        // Standard error is closed.
      }
    },
    showProgressLine: isStderrTty
      ? (line) => {
          writeSync(2, `${eraseLine}${line ?? ''}`);
          isShown = line !== null;
        }
      : undefined,
    prompt: isStderrTty && isatty(0) ? prompt : undefined,
    findTtyPrompt: () => (isStderrTty && hasControllingTty() ? promptOnTty : undefined),
    interrupted,
    interceptSignals,
    startProgram: (words, env, needsTerminal) =>
      startChild(words, { ...process.env, ...env }, 'inherit', needsTerminal),
    runEditor: (editor, file) => runEditor(editor, file, interceptSignals),
  };
}

function isRegularFile(fd: number): boolean {
  try {
    return fstatSync(fd).isFile();
  } catch {
    // On Windows, a process may have no standard streams.
    return false;
  }
}

const writeToStream = (output: string | Uint8Array): Promise<void> =>
  new Promise((done, failed) => {
    process.stdout.write(output, (error) => (error ? failed(error) : done()));
  });

const inputPrompt = 'doozer: reading standard input; end it with Ctrl-D, or cancel with Ctrl-C\n';

/** The escape sequence that erases the current line. */
const eraseLine = '\r\u001b[K';

async function prompt(question: string): Promise<string> {
  writeSync(2, question);
  process.stdin.ref();
  // A terminal delivers input one line at a time. The stream stays open for further questions.
  try {
    for await (const line of process.stdin.iterator({ destroyOnReturn: false }))
      return String(line);
  } finally {
    process.stdin.unref();
  }
  return '';
}

const controllingTty = '/dev/tty';

function hasControllingTty(): boolean {
  try {
    closeSync(openSync(controllingTty, 'r'));
    return true;
  } catch {
    return false;
  }
}

async function promptOnTty(question: string): Promise<string> {
  writeSync(2, question);
  for await (const line of new ReadStream(openSync(controllingTty, 'r'))) return String(line);
  return '';
}

async function readAll(stream: AsyncIterable<unknown>, bytesMax: number): Promise<Uint8Array> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  try {
    // Node reads a directory as empty input, which would write an empty body.
    if (fstatSync(0).isDirectory()) throw new Error('it is a directory');
    for await (const chunk of stream) {
      chunks.push(chunk as Buffer);
      bytes += (chunk as Buffer).length;
      if (bytes > bytesMax) break;
    }
  } catch (error) {
    throw new CliError(`Error: Cannot read standard input: ${errorMessage(error)}`);
  }
  if (bytes <= bytesMax) return Buffer.concat(chunks);
  throw new ClusterError(
    'ERR_TOO_LARGE',
    `Cannot read the input: it has more than ${bytesMax} bytes`,
  );
}

/**
 * Classifies a write error. A closed pipe is normal, but a full disk must not look like success.
 */
const toWriteError = (error: NodeJS.ErrnoException): Error =>
  error.code === 'EPIPE'
    ? new ClosedOutput()
    : new CliError(
        `Error: Cannot write to standard output: ${error.message}`,
        status.failed,
        // The operation whose result was being printed may have taken effect.
        { effect: 'unknown' },
      );

/** Settles with `work`, or resolves with `null` as soon as the user presses Ctrl-C. */
export async function orInterrupted<T>(terminal: Terminal, work: Promise<T>): Promise<T | null> {
  if (terminal.interrupted.aborted) {
    // The result of `work` is ignored after Ctrl-C, but an unhandled rejection would end the
    // process.
    work.catch(() => undefined);
    return null;
  }
  const settled = new AbortController();
  const interrupted = once(terminal.interrupted, 'abort', { signal: settled.signal }).then(
    () => null,
    () => null,
  );
  try {
    return await Promise.race([work, interrupted]);
  } finally {
    settled.abort();
  }
}
