// Reads the record of a schedule in one request, alone or together with the head of its lock's queue.
import { childPath, isQueueEntry, type QueueFile } from '../../locks/index.ts';
import type { RunRecord } from '../run-record.ts';
import type { Runner } from '../runner.ts';

export type Glance = {
  readonly revision: number;
  /** `null` if there is no record. */
  readonly text: string | null;
  readonly head: QueueFile | null;
};

/** Returns `null` if there is no record. It costs a node far less than a glance. */
export async function peek(
  runner: Runner,
  record: RunRecord,
  local: boolean,
): Promise<string | null> {
  const { file } = await runner.deps.client.read(record.path, { local, signal: runner.stopped });
  return file?.text() ?? null;
}

/** Returns `null` if unrelated files hide the queue. The record's name sorts before all entries. */
export async function glance(
  runner: Runner,
  record: RunRecord,
  local = false,
): Promise<Glance | null> {
  const { deps, path, stopped: signal } = runner;
  const options = { local, signal };
  const { at, files, more } = await deps.client.firstPage(childPath(path, '*'), options);
  const head = files.find(isQueueEntry) ?? null;
  if (head === null && more) return null;
  const text = files.find((file) => file.path === record.path)?.text() ?? null;
  return { revision: at, text, head };
}
