// @slow
import { afterEach, expect, test } from 'vitest';
import { until } from '../../../support/until.ts';
import { captureLog, TestNodes } from '../support/test-nodes.ts';

const nodes = new TestNodes();
afterEach(() => nodes.end());

test('the alarm for a voter that has just stopped cleanly is not logged as an error', async () => {
  const log = captureLog();
  const voters = await nodes.voters(3, { ...log.options, silenceMs: 600_000 });
  await voters[2].stop();
  const findAlarm = () => /^.*"voter-silent".*$/m.exec(log.text())?.[0];
  await until(() => findAlarm() !== undefined);
  expect(JSON.parse(findAlarm())).toMatchObject({ level: 'info', msg: 'alarm' });
});
