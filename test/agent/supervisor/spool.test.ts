import {
  appendFileSync,
  closeSync,
  ftruncateSync,
  mkdtempSync,
  openSync,
  readdirSync,
  rmSync,
  statSync,
  writeSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { OutputLineReader } from '../../../src/agent/supervisor/output/line-reader.ts';
import { OutputLog } from '../../../src/agent/supervisor/output/log.ts';
import { Printer } from '../../../src/agent/supervisor/output/printer.ts';
import { relayBytesMax } from '../../../src/agent/supervisor/output/relay.ts';
import { Spool } from '../../../src/agent/supervisor/output/spool.ts';
import { limits } from '../../../src/base/index.ts';
import { limitReads } from '../../support/short-io.ts';

function setUp(backlogBytesMax = limits.runBacklogBytesMax) {
  const folder = mkdtempSync(join(tmpdir(), 'doozer-spool-'));
  const spools = { stdout: new Spool(folder, 'stdout'), stderr: new Spool(folder, 'stderr') };
  onTestFinished(() => {
    for (const spool of Object.values(spools)) spool.close();
    rmSync(folder, { recursive: true });
  });
  const reader = new OutputLineReader(spools, { stdout: 0, stderr: 0 }, backlogBytesMax);
  const write = (stream, text) => {
    appendFileSync(spools[stream].path, text);
    spools[stream].refresh();
  };
  const read = () => {
    let text = '';
    for (let chunk = reader.next(); chunk !== null; chunk = reader.next()) text += chunk.bytes;
    return text;
  };
  return { folder, spool: spools.stdout, reader, write, read };
}

const fullFile = `${'x'.repeat(1023)}\n`.repeat(limits.runOutputBytesMax / 1024 + 1);

it('does not lose a write to an already rotated file, and preserves offsets when the supervisor is replaced', () => {
  const { folder, read, spool, write } = setUp();
  const relay = openSync(spool.path, 'a');
  write('stdout', fullFile);
  expect(read().length).toBe(fullFile.length);
  spool.rotateAndTrim(spool.endOffset);
  writeSync(relay, 'one line in ');
  closeSync(relay);
  write('stdout', 'two files\n');
  expect(read()).toBe('one line in two files\n');
  spool.rotateAndTrim(spool.endOffset);
  const sizes = readdirSync(folder).map((name) => statSync(join(folder, name)).size);
  expect(sizes).toEqual([10, 0]);
  const next = new Spool(folder, 'stdout');
  expect([next.endOffset, String(next.read(next.endOffset - 6, next.endOffset))]).toEqual([
    spool.endOffset,
    'files\n',
  ]);
  next.close();
});

it('truncates an output file that the program itself keeps open', () => {
  const { folder, spool, write } = setUp();
  const program = openSync(spool.path, 'a');
  write('stdout', fullFile);
  spool.rotateAndTrim(spool.endOffset);
  ftruncateSync(program, 2 * relayBytesMax);
  spool.refresh();
  spool.rotateAndTrim(spool.endOffset);
  writeSync(program, 'more\n');
  closeSync(program);
  spool.refresh();
  expect(String(spool.read(2 * relayBytesMax, spool.endOffset))).toBe('more\n');
  expect(readdirSync(folder).map((name) => statSync(join(folder, name)).size)).toEqual([5]);
});

it('never inserts the other stream or a supervisor message in the middle of a line', () => {
  const { read, reader, write } = setUp();
  const long = 'x'.repeat(500_000);
  write('stdout', `first\n${long}`);
  write('stderr', 'error\n');
  reader.addSupervisorMessage('note');
  expect(read()).toBe('first\nerror\ndoozer: note\n');
  write('stdout', ' end\n');
  expect(read() === `${long} end\n`).toBe(true);
});

it('prints an unfinished line after a wait', () => {
  vi.useFakeTimers({ toFake: ['performance'] });
  onTestFinished(() => void vi.useRealTimers());
  const { read, write } = setUp();
  write('stdout', 'loading...');
  expect(read()).toBe('');
  vi.advanceTimersByTime(limits.runLineWaitMs);
  expect(read()).toBe('loading...');
});

it('drops the oldest whole lines beyond the backlog limit, with a notice', () => {
  const { read, write } = setUp(12);
  write('stdout', 'one\ntwo\nthree\nfour\nfive\n');
  expect(read()).toBe(
    'doozer: 14 bytes of stdout were dropped here because they were not read in time\nfour\nfive\n',
  );
});

it('limits the size of the log and keeps its latest lines', () => {
  const log = new OutputLog(setUp().folder);
  for (const text of [`${fullFile}old\n`, 'new\n']) {
    log.append({ stream: 'stdout', bytes: Buffer.from(text) });
  }
  expect([statSync(log.path).size, log.readTail().slice(-8)]).toEqual([4, 'old\nnew\n']);
  expect(statSync(log.path).mode & 0o777).toBe(0o600);
});

it('gives up on a stalled reader at exit', async () => {
  const { reader, write } = setUp();
  const printer = new Printer(
    reader,
    () => new Promise(() => {}),
    () => {},
  );
  write('stdout', 'never read\n');
  expect(await printer.close(Promise.resolve())).toBe(false);
  expect(printer.printedOffsets).toEqual({ stdout: 0, stderr: 0 });
});

it('waits for a reader that pauses at exit @slow', async () => {
  const { reader, write } = setUp();
  const printLate = (bytes) => new Promise((resolve) => setTimeout(resolve, 1500, bytes.length));
  const printer = new Printer(reader, printLate, () => {});
  write('stdout', 'late\n');
  expect(await printer.close(new Promise(() => {}))).toBe(true);
  expect(printer.printedOffsets).toEqual({ stdout: 5, stderr: 0 });
});

it('leaves no gap between two files if reads are short', () => {
  const { spool, write } = setUp();
  write('stdout', `${fullFile}before\n`);
  spool.rotateAndTrim(0);
  write('stdout', 'after\n');
  limitReads(() => 2);
  expect(String(spool.read(fullFile.length, spool.endOffset))).toBe('before\nafter\n');
});

it('reads the log to its end if reads are short', () => {
  const log = new OutputLog(setUp().folder);
  log.append({ stream: 'stdout', bytes: Buffer.from('first\nlast\n') });
  limitReads(() => 2);
  expect(log.readTail()).toBe('first\nlast\n');
});
