import { expect, test } from 'vitest';
import { systemClock } from '../../../src/io/system/index.ts';
import { LogOutput } from '../../../src/io/system/log-output.ts';
import { pinoLogger } from '../../../src/io/system/logger.ts';
import { ProcessHost } from '../../../src/server/daemon/host.ts';

test('an unwritable log raises an alarm, is retried, and records where lines are missing', () => {
  let room = 1000;
  let text = '';
  const output = new LogOutput((bytes) => {
    if (room === 0) throw Object.assign(new Error('no'), { code: 'ENOSPC' });
    const taken = bytes.subarray(0, room);
    room -= taken.length;
    text += taken;
    return taken.length;
  });
  const logger = pinoLogger('info', {}, 'json', output);
  const host = new ProcessHost({ clock: systemClock(), logger, dataDirectory: null });
  logger.info({}, 'one');
  room = 10;
  logger.info({}, 'two');
  expect(host.alarms.active).toMatchObject([{ name: 'log-lost' }]);
  logger.info({}, 'three');
  // Three lines are lost: "two", the line that reports the alarm, and "three".
  expect(host.lostLogLines()).toBe(3);
  room = 1000;
  logger.info({}, 'four');
  expect(host.alarms.active).toEqual([]);
  const lines = text.trim().split('\n');
  expect(lines.filter((line) => line.endsWith('}')).map((line) => JSON.parse(line))).toMatchObject([
    { msg: 'one' },
    { msg: 'four' },
    { lost: 3 },
    { alarm: 'log-lost' },
  ]);
});

test('waits for a slow log reader, but only briefly', () => {
  let busy = 2;
  let text = '';
  const output = new LogOutput((bytes) => {
    if (busy-- > 0) throw Object.assign(new Error('full'), { code: 'EAGAIN' });
    text += bytes;
    return bytes.length;
  });
  output.writeLine('one\n');
  busy = Number.POSITIVE_INFINITY;
  output.writeLine('two\n');
  expect([text, output.lostLineCount]).toEqual(['one\n', 1]);
});
