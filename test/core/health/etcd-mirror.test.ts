import { expect, test } from 'vitest';
import { utf8 } from '../../../src/base/index.ts';
import { checkMirror, evaluateMirror, parseMirrorRecord } from '../../../src/core/health/index.ts';

const nowMs = 1_000_000;
const record = {
  source: 'http://a:1',
  command: 'follow',
  etcdRevision: 9,
  completeAtMs: nowMs - 2000,
};
const silent = 'no command is following etcd';

// biome-ignore format: one case per row.
test.each([
  ['a followed mirror', {}, 1000, { lagMs: 2000, lagRevisions: 2, problem: null }, false],
  ['a command that has just ended', { command: 'none' }, 1000, { problem: silent }, false],
  ['a killed command', { completeAtMs: nowMs - 90_000 }, 90_000, { lagMs: 90_000, problem: silent }, true],
  ['a killed command whose clock was ahead', { completeAtMs: 2 * nowMs }, 90_000, { lagMs: 89_000 }, true],
  ['a command that cannot reach etcd', { completeAtMs: nowMs - 90_000, problem: 'down' }, 1000, { problem: 'down' }, true],
  ['a malformed record', { completeAtMs: 'now', etcdRevision: -1.5 }, 1000, { lagMs: nowMs, lagRevisions: 0 }, true],
])('evaluates %s', (_, change, writtenAgoMs, expected, hasAlarm) => {
  const parsed = parseMirrorRecord(utf8(JSON.stringify({ ...record, ...change })));
  const status = evaluateMirror(parsed, { revision: 7, writtenMs: nowMs - writtenAgoMs, nowMs });
  expect(status).toMatchObject(expected);
  expect(checkMirror(status).map(({ name }) => name)).toEqual(hasAlarm ? ['etcd-mirror-behind'] : []);
});
