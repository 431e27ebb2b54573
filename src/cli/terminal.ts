import { once } from 'node:events';
import { fstatSync, writeSync } from 'node:fs';
import { isatty } from 'node:tty';
import { ClusterError, errorMessage } from '../base/index.ts';
import { type Child, startChild } from './child.ts';
import { Complaint, status } from './complaint.ts';
import { withoutSecrets } from './process-name.ts';
import type { EndingSignal, Signals } from './signals.ts';

/** What a command sees of the process it runs in. Tests hand in their own. */
export type Terminal = {
  readonly env: Readonly<Record<string, string | undefined>>;
  /**
   * Standard input to its end, as it is.
   *
   * @throws ERR_TOO_LARGE  it has more than `bytesMax`: its end, if it has one, is not waited for. Complaint: it
   *   cannot be read.
   */
  readonly readInput: (bytesMax: number) => Promise<Uint8Array>;
  /**
   * Writes to standard output; resolves when more may be written.
   *
   * @throws ClosedOutput  nobody reads any more; Complaint: it cannot be written.
   */
  readonly write: (output: string | Uint8Array) => Promise<void>;
  /** Standard output is a terminal, and no file or pipe. */
  readonly isForPeople?: boolean;
  /** Shows a line on standard error in the place of the last such; `null`: takes it away. Absent: that is no terminal. */
  readonly showLine?: ((line: string | null) => void) | undefined;
  /** What the user types after `question`, to the end of the line. Absent: there is nobody to ask. */
  readonly ask?: ((question: string) => Promise<string>) | undefined;
  /** Writes a line to standard error. */
  readonly complain: (line: string) => void;
  /** Aborted when the user pressed Ctrl-C, unless somebody takes the signals. */
  readonly interrupted: AbortSignal;
  /** From now on signals that would end this process come to `taker` instead. Returns what ends that. */
  readonly takeSignals: (taker: (signal: EndingSignal) => void) => () => void;
  /**
   * Starts a program with this process's standard streams and `env` beside its environment.
   *
   * @throws Complaint  it cannot be started, with the status that shells end with then.
   */
  readonly start: (
    words: readonly string[],
    env: Readonly<Record<string, string>>,
  ) => Promise<Child>;
};

/** The reader of standard output went away, as `head` does: a reason to end, not an error. */
export class ClosedOutput extends Error {
  override readonly name = 'ClosedOutput';
}

/** The real one. */
export function processTerminal({ interrupted, take }: Signals): Terminal {
  const isSeen = isatty(2);
  let isShown = false;
  let failure: Error | null = null;
  process.stdout.on('error', (error) => {
    failure ??= unwritten(error);
  });
  return {
    env: process.env,
    isForPeople: process.stdout.isTTY === true,
    readInput: (bytesMax) => {
      if (isSeen && isatty(0)) writeSync(2, inputPrompt);
      return inputOf(process.stdin, bytesMax);
    },
    write: async (output) => {
      if (failure !== null) throw failure;
      await new Promise<void>((done, failed) => {
        process.stdout.write(output, (error) => {
          if (error) failed(unwritten(error));
          else done();
        });
      });
    },
    complain: (line) => {
      try {
        writeSync(2, `${isShown ? emptyLine : ''}${withoutSecrets(line)}\n`);
        isShown = false;
      } catch {
        // There is no standard error.
      }
    },
    showLine: isSeen
      ? (line) => {
          writeSync(2, `${emptyLine}${line ?? ''}`);
          isShown = line !== null;
        }
      : undefined,
    ask: isSeen && isatty(0) ? answerTo : undefined,
    interrupted,
    takeSignals: take,
    start: (words, env) => startChild(words, { ...process.env, ...env }, 'inherit'),
  };
}

const inputPrompt = 'doozer: reading standard input; end it with Ctrl-D, or cancel with Ctrl-C\n';

/** Takes away what stands in the line. */
const emptyLine = '\r\u001b[K';

async function answerTo(question: string): Promise<string> {
  writeSync(2, question);
  // A terminal hands over whole lines.
  for await (const line of process.stdin) return String(line);
  return '';
}

async function inputOf(stream: AsyncIterable<unknown>, bytesMax: number): Promise<Uint8Array> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  try {
    // Node takes a directory for an empty input, and an empty body would be written.
    if (fstatSync(0).isDirectory()) throw new Error('it is a directory');
    for await (const chunk of stream) {
      chunks.push(chunk as Buffer);
      bytes += (chunk as Buffer).length;
      if (bytes > bytesMax) break;
    }
  } catch (error) {
    throw new Complaint(`Error: Cannot read standard input: ${errorMessage(error)}`);
  }
  if (bytes <= bytesMax) return Buffer.concat(chunks);
  throw new ClusterError(
    'ERR_TOO_LARGE',
    `Cannot read the input: it has more than ${bytesMax} bytes`,
  );
}

/** The reader went away, or a disk is full: the first is no error, the second must not pass for success. */
const unwritten = (error: NodeJS.ErrnoException): Error =>
  error.code === 'EPIPE'
    ? new ClosedOutput()
    : new Complaint(
        `Error: Cannot write to standard output: ${error.message}`,
        status.failed,
        // What was to be printed may have been done.
        { effect: 'unknown' },
      );

/** Settles with `work`, or with `null` as soon as the user pressed Ctrl-C. */
export async function orInterrupted<T>(terminal: Terminal, work: Promise<T>): Promise<T | null> {
  if (terminal.interrupted.aborted) {
    // Its outcome is ignored, but an unhandled rejection would end the process.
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
