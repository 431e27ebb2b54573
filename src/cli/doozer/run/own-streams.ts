// Writes a run's output to the streams of this process. `process.stdout` would block the supervisor
// on a stopped terminal.
import { write } from 'node:fs';
import { promisify } from 'node:util';
import type { RunPlan } from '../../../agent/supervisor/index.ts';

const writeSome = promisify(write);
const exitPollMs = 20;

export class OwnStreams {
  #pendingCount = 0;

  readonly print: RunPlan['print'] = async (bytes, stream) => {
    this.#pendingCount += 1;
    try {
      return (await writeSome(stream === 'stdout' ? 1 : 2, bytes)).bytesWritten;
    } finally {
      this.#pendingCount -= 1;
    }
  };

  /**
   * Lets the process exit with its status although a write is blocked. Node cannot cancel that write,
   * and even `process.exit` waits for its thread, so a shell replaces the process.
   */
  abandon(): void {
    if (this.#pendingCount === 0) return;
    process.once('exit', (code) => process.execve?.('/bin/sh', ['sh', '-c', `exit ${code}`], {}));
    setInterval(() => process.exitCode === undefined || process.exit(), exitPollMs).unref();
  }
}
