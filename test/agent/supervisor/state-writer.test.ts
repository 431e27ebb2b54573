// @slow
import { execFileSync, spawn } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { StateWriter } from '../../../src/agent/supervisor/state-writer.ts';
import { limits } from '../../../src/base/index.ts';

it.each(['the phase changes', 'the limit passes'])(
  'defers the writes behind a stalled one until %s',
  async (event) => {
    const directory = mkdtempSync(join(tmpdir(), 'doozer-writer-'));
    onTestFinished(() => rmSync(directory, { recursive: true }));
    const [pipe, file] = [join(directory, 'pipe'), join(directory, 'file')];
    execFileSync('mkfifo', [pipe]);
    const writer = new StateWriter();
    writer.allowDeferral(true);
    // Only the thread's errors have this message.
    await expect
      .poll(async () => {
        try {
          return writer.call('truncateSync', file);
        } catch (error) {
          return error.message;
        }
      })
      .toBe(`cannot write ${file}: ENOENT`);
    const stalled = [
      writer.call('writeFileSync', pipe, 'x'),
      writer.call('appendFileSync', file, 'a'),
      existsSync(file),
    ];
    spawn('cat', [pipe], { stdio: 'ignore' });
    expect(stalled).toEqual([false, false, false]);
    const laterMs = performance.now() + limits.runFrozenMsMax;
    const now = vi.spyOn(performance, 'now');
    if (event === 'the limit passes') now.mockReturnValueOnce(laterMs);
    else writer.allowDeferral(false);
    const isDone = writer.call('appendFileSync', file, 'b');
    now.mockRestore();
    expect([isDone, readFileSync(file, 'utf8')]).toEqual([true, 'ab']);
  },
);
