import { expect, test } from 'vitest';
import {
  formatQueuedJob,
  parseClaim,
  parseDelayedName,
  parseQueuedJob,
  parseReadyName,
  planRetry,
  toDelayedPrefix,
  toNameAfter,
  toPromotedName,
  toSuspectName,
} from '../../../src/core/jobs/index.ts';
import { isIndexed, locateQueueFile, toQueuePath } from '../../../src/core/paths/index.ts';

test('the files of a queue are recognised by their paths', () => {
  expect(locateQueueFile(toQueuePath('/a/b', 'ready', 'g~1'))).toEqual({
    queue: '/a/b',
    part: 'ready',
    name: 'g~1',
  });
  expect(locateQueueFile(toQueuePath('/', 'marker'))).toEqual({
    queue: '/',
    part: 'marker',
    name: '',
  });
  for (const path of [
    '/a/ready/x',
    '/a/.queue',
    '/a/.queue/other/x',
    '/a/.queue/ready',
    '/a/my.queue/ready/x',
  ])
    expect(locateQueueFile(path)).toBeNull();
  expect(isIndexed(toQueuePath('/a', 'marker'))).toBe(true);
});

test('a suspect keeps its place, and a promoted job follows its position', () => {
  const delayed = { group: 'g', dueMs: 5000, delayMs: 10, number: 3 };
  expect(parseDelayedName(`${toDelayedPrefix(delayed)}0000000000000003`)).toEqual(delayed);
  const promoted = toPromotedName(delayed, 7);
  const names = [
    'g~0000000000000007',
    toSuspectName('g~0000000000000007'),
    promoted,
    toNameAfter('g', 7),
    'g~0000000000000008',
    toNameAfter('g'),
  ];
  expect(names.toSorted()).toEqual(names);
  expect(parseReadyName(toSuspectName(promoted))).toEqual({
    group: 'g',
    position: 7,
    dueMs: 5000,
    isSuspect: true,
  });
});

test.each(['', '7', '{}', '{"data":1,"attempts":-1}', '{"data":1,"jobId":"a/b"}'])(
  'the job %j is damaged',
  (text) => {
    expect(parseQueuedJob(text)).toBeNull();
    expect(planRetry('/q', '~0000000000000001', text)).toBeNull();
  },
);

test('a claim has only names of jobs', () => {
  expect(parseClaim('{"jobs":[1,"a b","~0000000000000001"]}').jobs).toEqual(['~0000000000000001']);
});

test('a retry keeps the group and the id, and forgets the attempts', () => {
  const text = formatQueuedJob({ data: null, jobId: 'a', attempts: 3, error: 'no' });
  expect(planRetry('/q', 'g~0000000000000009', text)).toEqual({
    failedPath: '/q/.queue/failed/g~0000000000000009',
    readyPrefix: '/q/.queue/ready/g~',
    body: '{"jobId":"a","data":null}',
    idPath: '/q/.queue/ids/a',
  });
});
