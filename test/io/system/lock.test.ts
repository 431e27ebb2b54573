import { spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { monitorEventLoopDelay } from 'node:perf_hooks';
import type { Writable } from 'node:stream';
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { must } from '../../../src/base/index.ts';
import { openDisk } from '../../../src/io/system/index.ts';
import { lockFile, readWhileUnlocked } from '../../../src/io/system/lock.ts';
import { withEnoughTime } from '../../support/enough-time.ts';

let directory: string;
let path: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'doozer-lock-'));
  path = join(directory, 'lock');
});
afterEach(() => {
  vi.restoreAllMocks();
  rmSync(directory, { recursive: true, force: true });
});

const fastTimes = { renewIntervalMs: 10, validForMs: 20, staleAfterMs: 60, takeoverWaitMs: 40 };
/** With these timeouts, waiting for an unresponsive lock holder would outlast the test. */
const slowTimes = {
  renewIntervalMs: 10,
  validForMs: 20,
  staleAfterMs: 60_000,
  takeoverWaitMs: 60_000,
};

const bootId = () => readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim();
const startOfSelf = () => {
  const stat = readFileSync('/proc/self/stat', 'utf8');
  return stat.slice(stat.lastIndexOf(')') + 2).split(' ')[19];
};
/**
 * Returns the lock file of a process in another namespace or on another machine that has the same
 * pid as this process.
 */
const remoteHolder = (lock = 'a') =>
  `pid ${process.pid}\nstarted 1\nboot b\nlock ${lock}\nhost db-2\nsince 2026-01-02T03:04:05.000Z\nplace b net:[1] x\n`;

const held = { code: 'ERR_LOCKED' };

describe('a locked directory', () => {
  test.runIf(process.platform === 'linux')(
    'cannot be locked again, even before the first process has written the lock file',
    async () => {
      const lock = await lockFile(path);
      rmSync(path);
      // The holder may have written the file again by now.
      await expect(lockFile(path)).rejects.toThrow(/process( \d+)? holds it[;,].* stop /);
      await lock.release();
    },
  );

  test('cannot be locked again until it is released, and the error names the process that holds the lock', async () => {
    const lock = await lockFile(path);
    await expect(lockFile(path)).rejects.toThrow(`process ${process.pid} holds it, on host`);
    expect(readdirSync(directory)).toEqual(['lock']);
    await lock.release();
    expect(readdirSync(directory)).toEqual([]);
  });

  test('cannot be locked, and is not modified, while a process on another machine renews the lock', async () => {
    writeFileSync(path, remoteHolder());
    const before = statSync(directory, { bigint: true }).mtimeNs;
    const touching = setInterval(() => utimesSync(path, new Date(), new Date()), 10);
    await expect(lockFile(path, slowTimes)).rejects.toThrow(
      `Cannot use directory "${directory}": process ${process.pid} holds it, on host "db-2" since 2026-01-02T03:04:05.000Z;`,
    );
    clearInterval(touching);
    expect(statSync(directory, { bigint: true }).mtimeNs).toBe(before);
    expect(readFileSync(path, 'utf8')).toBe(remoteHolder());
  });

  test('is taken over immediately from a dead local process', async () => {
    const lock = await lockFile(path);
    const left = readFileSync(path, 'utf8').replace(/^lock .*/m, 'lock other');
    await lock.release();
    writeFileSync(path, left);
    await (await lockFile(path, slowTimes)).release();
  });

  test('is taken over if the remote process that locked it is unresponsive, or if the lock file is incomplete', async () => {
    for (const text of [remoteHolder(), '']) {
      writeFileSync(path, text);
      const lock = await lockFile(path, fastTimes);
      expect(readFileSync(path, 'utf8')).toContain(`pid ${process.pid}\n`);
      expect(readdirSync(directory)).toEqual(['lock']);
      await lock.release();
    }
  });

  test('is not granted if another contender replaces the lock file during the takeover', async () => {
    await withEnoughTime(500, async (ms) => {
      writeFileSync(path, remoteHolder());
      const locking = lockFile(path, { ...fastTimes, takeoverWaitMs: ms }).then(
        (lock) => lock.release(),
        (error) => error,
      );
      await expect.poll(() => readFileSync(path, 'utf8')).not.toBe(remoteHolder());
      writeFileSync(path, remoteHolder());
      expect(await locking).toMatchObject(held);
    });
  });

  test.each(['linux', 'darwin'] as const)(
    'is granted to exactly one of many concurrent contenders (%s) @slow',
    async (os) => {
      // Without Linux's abstract sockets, contenders behave as if they were on different machines.
      vi.spyOn(process, 'platform', 'get').mockReturnValue(os);
      // A stall longer than these times is a pause, after which a second contender may take over.
      const times = { ...fastTimes, staleAfterMs: 1000, takeoverWaitMs: 1000 };
      const delays = monitorEventLoopDelay();
      delays.enable();
      onTestFinished(() => void delays.disable());
      for (const before of [null, remoteHolder(), 'pid 0\n']) {
        if (before !== null) writeFileSync(path, before);
        const tries = await Promise.allSettled(
          Array.from({ length: 8 }, () => lockFile(path, times)),
        );
        const taken = tries.flatMap((one) => (one.status === 'fulfilled' ? [one.value] : []));
        const hasStalled = delays.max / 1e6 > times.staleAfterMs / 4;
        if (!hasStalled) expect(taken).toHaveLength(1);
        expect(readdirSync(directory)).toEqual(['lock']);
        for (const lock of taken) await lock.release();
      }
    },
  );

  test('does not block a new directory that reuses its inode number', async () => {
    const lost = await (await openDisk(join(directory, 'lost'))).lock('lock');
    rmSync(join(directory, 'lost'), { recursive: true });
    // ext4 reuses the inode number immediately. On other file systems this test proves little.
    const next = Array.from({ length: 20 }, (_, i) => join(directory, String(i)));
    for (const one of next) await (await (await openDisk(one)).lock('lock')).release();
    await lost.release();
  });
});

describe('a paused lock holder', () => {
  test('modifies nothing after another process has taken over', async () => {
    const disk = await openDisk(directory);
    const lock = await disk.lock('lock');
    const file = must(await disk.open('file', 'create'), 'the file was created');
    await file.write(0, [new Uint8Array([1])]);
    writeFileSync(join(directory, 'next'), remoteHolder());
    renameSync(join(directory, 'next'), path);
    const wakeUpMs = Date.now() + 10_000;
    vi.spyOn(Date, 'now').mockReturnValue(wakeUpMs);
    const changes = [
      () => file.write(1, [new Uint8Array([2])]),
      () => file.truncate(0),
      () => file.sync(),
      () => disk.open('other', 'create'),
      () => disk.makeDirectory('other'),
      () => disk.rename('file', 'other'),
      () => disk.remove('file'),
      () => disk.getFreeBytes?.(),
    ];
    for (const change of changes)
      await expect(change()).rejects.toThrow('holds it, on host "db-2"');
    await file.close();
    await lock.release();
    expect(readdirSync(directory)).toEqual(['file', 'lock']);
    expect(readFileSync(join(directory, 'file'))).toEqual(Buffer.from([1]));
    expect(readFileSync(path, 'utf8')).toBe(remoteHolder());
  });

  test('continues if the lock is still its own, and fails if the lock file is gone', async () => {
    const lock = await lockFile(path, { ...slowTimes, validForMs: 0 });
    lock.assertHeld();
    rmSync(path);
    vi.spyOn(Date, 'now').mockReturnValue(Date.now() + slowTimes.staleAfterMs);
    expect(() => lock.assertHeld()).toThrow('its lock file was removed');
    await lock.release();
  });
});

describe('a running lock holder', () => {
  test('does not overwrite the file of another process', async () => {
    const lock = await lockFile(path, slowTimes);
    writeFileSync(path, remoteHolder());
    expect(lock.verify).toThrow('holds it, on host "db-2"');
    await lock.release();
    expect(readFileSync(path, 'utf8')).toBe(remoteHolder());
  });

  test('does not claim another directory at the same path', async () => {
    const data = join(directory, 'data');
    const lock = await (await openDisk(data)).lock('lock');
    renameSync(data, join(directory, 'moved'));
    mkdirSync(data);
    expect(lock.verify).toThrow('its lock file was removed');
    await lock.release();
    expect(readdirSync(data)).toEqual([]);
  });
});

describe('a reader', () => {
  test('leaves the directory and the file of a dead holder untouched', async () => {
    writeFileSync(path, remoteHolder());
    const readTimes = () => [directory, path].map((each) => statSync(each).ctimeMs);
    const before = readTimes();
    expect(await readWhileUnlocked(path, async () => 1, fastTimes)).toBe(1);
    expect(readTimes()).toEqual(before);
  });

  test('fails if a process elsewhere takes the directory meanwhile', async () => {
    const read = async () => writeFileSync(path, remoteHolder());
    await expect(readWhileUnlocked(path, read, fastTimes)).rejects.toMatchObject(held);
  });
});

// 0.1.0 writes the pid, start time and boot id, and never renews the file.
describe.runIf(process.platform === 'linux')('the lock of an older release', () => {
  const old = (pid: number | undefined, started: string | undefined) =>
    `pid ${pid}\nstarted ${started}\nboot ${bootId()}\nlock a\n`;

  test('is respected while its process is alive', async () => {
    writeFileSync(path, old(process.pid, startOfSelf()));
    await expect(lockFile(path, fastTimes)).rejects.toMatchObject(held);
  });

  test('is taken over if its process has exited or the pid was reused', async () => {
    const child = spawn(process.execPath, ['-e', '']);
    await once(child, 'exit');
    for (const pid of [child.pid, process.pid]) {
      writeFileSync(path, old(pid, '1'));
      await (await lockFile(path, fastTimes)).release();
    }
  });

  test('is taken over from a zombie process', async () => {
    // A shell that execs `sleep` never reaps its child.
    const script = 'cat <&3 & echo $!; exec 3<&-; exec sleep 60';
    const shell = spawn('sh', ['-c', script], { stdio: ['ignore', 'pipe', 'ignore', 'pipe'] });
    const [line] = (await once(must(shell.stdout, 'stdout is a pipe'), 'data')) as [Buffer];
    const pid = Number(line.toString());
    const soon = () => new Promise((resolve) => setImmediate(resolve));
    while (readFileSync(`/proc/${shell.pid}/comm`, 'utf8') !== 'sleep\n') await soon();
    (shell.stdio[3] as Writable).end();
    const stat = () => readFileSync(`/proc/${pid}/stat`, 'utf8');
    while (!stat().includes(') Z ')) await soon();
    const started = stat()
      .slice(stat().lastIndexOf(')') + 2)
      .split(' ')[19];
    writeFileSync(path, old(pid, started));
    await (await lockFile(path, fastTimes)).release();
    shell.kill('SIGKILL');
  });

  test('has the same leading fields as the current lock file', async () => {
    const lock = await lockFile(path);
    const text = readFileSync(path, 'utf8');
    expect(text.startsWith(old(process.pid, startOfSelf()).slice(0, -'lock a\n'.length))).toBe(
      true,
    );
    await lock.release();
  });
});
