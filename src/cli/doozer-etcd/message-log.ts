import { escapeControls } from '../../base/index.ts';

/**
 * Prints the program's own warnings and errors. If a node starts, they are lines of its JSON log, which
 * installers parse. Otherwise they are plain text, so warnings wait until that is known.
 */
export class MessageLog {
  readonly #printLine: (line: string) => void;
  readonly #pendingWarnings: string[] = [];
  #format: 'json' | 'text' | null = null;

  constructor(printLine: (line: string) => void) {
    this.#printLine = printLine;
  }

  /** Only the first call has an effect. */
  selectFormat(format: 'json' | 'text'): void {
    this.#format ??= format;
    for (const message of this.#pendingWarnings.splice(0)) this.warn(message);
  }

  readonly warn = (message: string): void => {
    if (this.#format === null) this.#pendingWarnings.push(message);
    else this.#print('warn', message);
  };

  readonly fatal = (message: string): void => {
    this.selectFormat('text');
    this.#print('fatal', message);
  };

  #print(level: 'warn' | 'fatal', message: string): void {
    // The messages of the shared code name doozerd.
    const text = escapeControls(message, '\n\t')
      .replace(/^doozerd: /, '')
      .replace('doozerd --help', 'doozer-etcd --help');
    // Scripts search the log for this prefix.
    const msg = `doozer-etcd: ${text}`;
    const time = new Date().toISOString();
    this.#printLine(this.#format === 'json' ? JSON.stringify({ level, ts: time, time, msg }) : msg);
  }
}
