// Stores a job in each state, without waiting for the minutes that some take to arise.
import type { Client } from '../../src/client/index.ts';
import { formatJobRecord } from '../../src/core/locks/index.ts';

const hourMs = 3_600_000;
const lengthMs = 600_000;

/** Returns the state of each job, by path. */
export async function storeJobStates(
  client: Client,
  root: string,
): Promise<Record<string, string>> {
  const nowMs = Date.now();
  const lease = await client.grant(lengthMs);
  const states: Record<string, string> = {};
  const add = (state: string): string => {
    const path = `${root}/${state.replace(' ', '-')}`;
    states[path] = state;
    return path;
  };
  const addSchedule = async (state: string, fields: object, isRunning = false) => {
    const path = add(state);
    const token = isRunning && (await client.lock(path, { lengthMs })).token;
    const record = {
      ...{ expression: '0 3 * * *', timeZone: 'UTC', sinceMs: 0, throughMs: 0, last: null },
      ...{ openMs: null, attempts: 0, nextMs: nowMs + hourMs, ...fields },
      ...(isRunning && { running: { worker: 'web-1', sinceMs: nowMs - hourMs, token } }),
    };
    await client.set(`${path}/.schedule`, formatJobRecord(record));
    if (state !== 'no process')
      await client.set(`${path}/.processes/1.process`, 'web-1', { lease });
  };
  const open = { openMs: nowMs - hourMs, attempts: 3 };
  const ended = { worker: 'web-1', endedMs: nowMs };
  await addSchedule('waiting', { lastSuccess: { ...ended, startedMs: nowMs, error: null } });
  await addSchedule('running', open, true);
  await addSchedule('stuck', { ...open, nextMs: nowMs - 1 }, true);
  const last = { ...ended, dueMs: open.openMs, attempt: 3, error: '<i>no</i> password=hunter2' };
  await addSchedule('failing', { ...open, last });
  await addSchedule('overdue', { nextMs: nowMs - hourMs });
  await addSchedule('no process', {});
  await addSchedule('damaged', { expression: null });
  await client.setJson(`${add('interrupted')}/.once`, { ...ended, error: 'Started', openToken: 1 });
  await client.once(`${root}/done`, () => {});
  return states;
}
