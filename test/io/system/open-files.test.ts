import { expect, test } from 'vitest';
import { Alarms } from '../../../src/core/health/index.ts';
import {
  openFilesMax,
  retryWhileOutOfFiles,
  setOpenFilesAlarms,
} from '../../../src/io/system/open-files.ts';

test("reports this process's limit on open files", () => {
  const report = process.report.getReport() as { userLimits?: { open_files: { soft: unknown } } };
  const soft = report.userLimits?.open_files.soft;
  expect(openFilesMax()).toBe(typeof soft === 'number' ? soft : null);
});

test('waits for a free file descriptor and raises an alarm meanwhile', async () => {
  const alarmEvents: string[] = [];
  setOpenFilesAlarms(new Alarms(({ name }, state) => alarmEvents.push(`${name} ${state}`)));
  const codes = ['EMFILE', 'ENFILE', 'EMFILE'];
  const open = async () => {
    const code = codes.shift();
    if (code !== undefined) throw Object.assign(new Error(code), { code });
    return 'opened';
  };
  expect(await retryWhileOutOfFiles(open)).toBe('opened');
  expect(alarmEvents).toEqual([
    'open-files raised',
    'open-files raised',
    'open-files raised',
    'open-files cleared',
  ]);
  codes.push('EIO');
  await expect(retryWhileOutOfFiles(open)).rejects.toMatchObject({ code: 'EIO' });
});
