// @slow
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  chmodSync,
  existsSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statfsSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { open } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { flushOrClearStamps } from '../../../../src/agent/supervisor/keep/memory-maps.ts';
import {
  readSaveRecord,
  writeSaveRecord,
} from '../../../../src/agent/supervisor/keep/save-record.ts';
import { changeStamp, walkFiles } from '../../../../src/agent/supervisor/keep/scan.ts';
import { readProcess } from '../../../../src/agent/supervisor/processes.ts';
import { limits } from '../../../../src/base/index.ts';
import { hasPrograms } from '../../../support/programs.ts';
import { pickShare } from '../../../support/scale.ts';
import { until } from '../runs.ts';
import { machines } from './machines.ts';

const tmpfsType = 0x01021994;
const script = `
import mmap, sys
file = open('db', 'r+b')
data = mmap.mmap(file.fileno(), 0)
for line in sys.stdin:
    data[0:1] = line[0].encode()
    print(flush=True)
`;

beforeEach(({ skip }) => {
  if (statfsSync(tmpdir()).type === tmpfsType) skip('needs a temporary directory on a disk');
  skip(!hasPrograms('python3'));
});

async function startProgram() {
  const { folder } = machines(undefined, {}, tmpdir());
  const { kept, root, start } = folder('here');
  await start();
  writeFileSync(join(root, 'db'), '0');
  const child = spawn('python3', ['-c', script], { cwd: root });
  onTestFinished(() => void child.kill('SIGKILL'));
  return {
    child,
    folder,
    kept,
    root,
    findProcesses: () => [readProcess(child.pid)],
    async write(text) {
      child.stdin.write(`${text}\n`);
      await once(child.stdout, 'data');
      await until(
        () => [...walkFiles(root)].every(({ stamp }) => stamp !== ''),
        'the file to have a stamp',
      );
    },
    async loadElsewhere() {
      const there = folder('there');
      await there.start();
      return readFileSync(join(there.root, 'db'), 'utf8');
    },
  };
}

it.each(['runs', 'is not paused', 'has stopped'])(
  'saves a write to a dirty page of a memory map when the program %s',
  async (state) => {
    const { child, findProcesses, kept, loadElsewhere, write } = await startProgram();
    await write('1');
    await kept.save(state === 'is not paused' ? null : findProcesses);
    await write('2');
    if (state === 'has stopped') {
      child.stdin.end();
      await once(child, 'exit');
    }
    await kept.save(state === 'runs' ? findProcesses : null);
    expect(await loadElsewhere()).toBe('2');
  },
);

it('saves a write to a page that became dirty between the flush and the pause', async () => {
  const { child, findProcesses, kept, loadElsewhere, write } = await startProgram();
  await write('1');
  let calls = 0;
  await kept.save(() => {
    // The first call comes after the flush and before the pause.
    if (++calls === 1) {
      child.stdin.write('2\n');
      while (readFileSync(`/proc/${child.pid}/cwd/db`, 'utf8') !== '2');
      while ([...walkFiles(`/proc/${child.pid}/cwd`)][0].stamp === '');
    }
    return findProcesses();
  });
  child.stdin.end('3\n');
  await once(child, 'exit');
  await kept.save(null);
  expect(await loadElsewhere()).toBe('3');
});

it('does not read an idle mapped file again', async () => {
  const { findProcesses, kept, write } = await startProgram();
  await write('1');
  const first = await kept.save(findProcesses);
  expect((await kept.save(findProcesses)).known).toBe(first.known);
});

/** Makes flushes through file handles fail with `code`, and returns a function that ends this. */
async function failFlushes(code, isAffected = async (file) => (await file.stat()).size === 1) {
  const sample = await open(import.meta.filename);
  await sample.close();
  const prototype = Object.getPrototypeOf(sample);
  const { sync } = prototype;
  const spy = vi.spyOn(prototype, 'sync').mockImplementation(async function () {
    if (await isAffected(this)) throw Object.assign(new Error(code), { code });
    return sync.call(this);
  });
  onTestFinished(() => spy.mockRestore());
  return () => spy.mockRestore();
}

it.each(['runs', 'is not paused'])(
  'reads a file again that could not be flushed while the program %s',
  async (state) => {
    const { findProcesses, kept, loadElsewhere, write } = await startProgram();
    await write('1');
    const restore = await failFlushes('ENOSPC');
    await kept.save(state === 'runs' ? findProcesses : null);
    restore();
    await write('2');
    await kept.save(null);
    expect(await loadElsewhere()).toBe('2');
  },
);

it('fails a save if a flush reports an I/O error', async () => {
  const { kept, write } = await startProgram();
  await write('1');
  await failFlushes('EIO');
  await expect(kept.save(null)).rejects.toThrow('EIO');
});

it.each(
  pickShare(
    [
      ['works', 'exec /bin/sync "$@"'],
      ['is missing', null],
      ['fails', 'exit 1'],
      ['hangs', 'exec /bin/sleep 600'],
    ],
    2,
  ),
)('saves a mapped write among many changed files if sync %s', async (_, command) => {
  const { kept, loadElsewhere, root, write } = await startProgram();
  for (let i = 0; i < 260; i++) writeFileSync(join(root, `a${i}`), 'text');
  await write('1');
  const bin = mkdtempSync(join(tmpdir(), 'doozer-bin-'));
  onTestFinished(() => {
    vi.unstubAllEnvs();
    rmSync(bin, { recursive: true });
  });
  if (command !== null) writeFileSync(join(bin, 'sync'), `#!/bin/sh\n${command}`, { mode: 0o755 });
  vi.stubEnv('PATH', bin);
  await kept.save(null);
  await write('2');
  await kept.save(null);
  expect(await loadElsewhere()).toBe('2');
});

it.each([
  ['ENOSPC', false],
  ['EINVAL', true],
])('if flushing a loaded file gives %s, the load completes: %s', async (code, isLoaded) => {
  const { folder, kept } = await startProgram();
  await kept.save(null);
  await failFlushes(code);
  const there = folder('there');
  const outcome = await there.start().catch((error) => error.code);
  expect(outcome).toMatch(isLoaded ? 'was loaded' : code);
  expect(existsSync(join(there.root, 'db'))).toBe(isLoaded);
});

it.runIf(process.getuid() === 0)('flushes a loaded file before its mode denies that', async () => {
  const { folder, kept, root } = await startProgram();
  chmodSync(join(root, 'db'), 0o200);
  await kept.save(null);
  const modes = [];
  await failFlushes('', async (file) => {
    const { mode, size } = await file.stat();
    if (size === 1) modes.push(mode & 0o600);
  });
  await folder('there').start();
  expect(modes).toEqual([0o600, 0o200]);
});

it('saves a write that release 0.4.0 has missed', async () => {
  const { folder, kept, loadElsewhere, root, write } = await startProgram();
  await write('1');
  await kept.save(null);
  await write('2');
  const record = readSaveRecord(root);
  const { ctimeMs, ino, mtimeMs, size } = statSync(join(root, 'db'));
  const known = [{ ...record.known[0], stamp: `${ino} ${size} ${ctimeMs} ${mtimeMs}` }];
  await writeSaveRecord(root, { ...record, known });
  const upgraded = folder('here');
  await upgraded.start();
  await upgraded.kept.save(null);
  expect(await loadElsewhere()).toBe('2');
});

it('clears only the stamps of the wanted files that were not flushed before an abort', async () => {
  const { root } = await startProgram();
  const scanned = ['a', 'b', 'c', 'd'].map((path) => ({ path, bytes: 1, stamp: path }));
  for (const { path } of scanned) writeFileSync(join(root, path), '0');
  const controller = new AbortController();
  await failFlushes('', () => controller.abort());
  const isWanted = ({ path }) => path !== 'c';
  const files = await flushOrClearStamps(root, scanned, isWanted, controller.signal);
  expect(files.map(({ stamp }) => stamp)).toEqual(['a', '', 'c', '']);
});

it('saves a mapped write to a file that the previous save had no time to flush', async () => {
  const { kept, loadElsewhere, write } = await startProgram();
  await write('1');
  const { timeout } = AbortSignal;
  const spy = vi
    .spyOn(AbortSignal, 'timeout')
    .mockImplementation((ms) => (ms === limits.keptFlushMs ? AbortSignal.abort() : timeout(ms)));
  onTestFinished(() => spy.mockRestore());
  expect((await kept.save(null)).known).toMatchObject([{ path: 'db', stamp: '' }]);
  spy.mockRestore();
  await write('2');
  await kept.save(null);
  expect(await loadElsewhere()).toBe('2');
});

it("keeps 0.4.0's stamp for a file that its owner cannot read", () => {
  expect(changeStamp({ ino: 5, size: 6, ctimeMs: 7, mtimeMs: 8, mode: 0o100200 })).toBe('5 6 7 8');
});
