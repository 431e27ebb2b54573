import { expect, test } from 'vitest';
import { limits } from '../../../../src/base/index.ts';
import { getQuotaLevel } from '../../../../src/core/health/index.ts';
import { DirectoryQuotaAlarms } from '../../../../src/server/api/rpc/common/directory-quota-alarms.ts';

const quota = (fields) => ({
  path: '/a',
  files: 0,
  filesMax: null,
  bytes: 0,
  bytesMax: null,
  ...fields,
});

test.each([
  [{ files: 79, filesMax: 100 }, 'ok'],
  [{ files: 80, filesMax: 100 }, 'low'],
  [{ files: 99, filesMax: 100 }, 'full'],
  [{ filesMax: 0 }, 'full'],
  [{ files: 1, bytes: 700, bytesMax: 1000 }, 'ok'],
  [{ files: 9, bytes: 900, bytesMax: 1000 }, 'low'],
  [{ files: 8, bytes: 900, bytesMax: 1000 }, 'full'],
])('%j is %s', (fields, level) => {
  expect(getQuotaLevel(quota(fields))).toBe(level);
});

test('an alarm outlasts a dip of the usage, but not a change of the quota', () => {
  const alarms = new DirectoryQuotaAlarms();
  const check = (nowMs, files, filesMax = 10) =>
    alarms.check([quota({ files, filesMax })], nowMs).map(({ name }) => name);
  const holdMs = limits.directoryQuotaAlarmHoldMs;
  expect(check(0, 10)).toEqual(['directory-quota-full']);
  expect(check(holdMs - 1, 9)).toEqual(['directory-quota-full']);
  expect(check(holdMs, 9)).toEqual(['directory-quota-low']);
  expect(check(holdMs + 1, 9, 20)).toEqual([]);
});

test('names the three fullest directories', () => {
  const quotas = [80, 90, 81, 91, 92].map((files) =>
    quota({ path: `/${files}`, files, filesMax: 100 }),
  );
  expect(new DirectoryQuotaAlarms().check(quotas, 0)).toMatchObject([
    { detail: 'affected: /90, /91, /92 and 2 more' },
  ]);
});
