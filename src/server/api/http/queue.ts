import {
  isRecord,
  limits,
  noLease,
  parseLongDuration,
  truncateForMessage,
} from '../../../base/index.ts';
import { formatQueuedJob, toNewJobPrefix } from '../../../core/jobs/index.ts';
import { escapeName, parsePath, pathSyntaxHint, toQueuePath } from '../../../core/paths/index.ts';
import { readBody } from './body.ts';
import type { Exchange } from './exchange.ts';
import { Problem } from './problem.ts';
import { mediaTypes, send } from './response.ts';
import { parseJsonBody, type Transaction } from './transaction.ts';
import { withoutSession } from './write.ts';

/** Handles POST /v1/queue/PATH, which adds a job as the library's `add` does. */
export async function addJob(exchange: Exchange, queue: string): Promise<void> {
  const { connection, request, response, session } = exchange;
  if (parsePath(queue) === null)
    throw new Problem(
      'ERR_BAD_PATH',
      `Invalid queue "${truncateForMessage(queue)}": ${pathSyntaxHint}`,
    );
  const bytes = await readBody(request, response, limits.httpJsonBytesMax);
  const branches = await connection.runInTurn(bytes.length, () =>
    planAdd(queue, parseJsonBody(bytes, 'job', 'store the data elsewhere, and add its key')),
  );
  const { revision, succeeded } = await session.request({
    kind: 'transact',
    tag: session.nextTag(),
    ...branches,
    ...withoutSession,
  });
  const text = `{"added":${succeeded},"revision":${revision}}\n`;
  send(response, succeeded ? 201 : 200, mediaTypes.json, text);
}

const invalid = (reason: string): Problem =>
  new Problem('ERR_BAD_ARGUMENT', `Cannot add the job: ${reason}`);

function planAdd(queue: string, fields: unknown): Transaction {
  if (!isRecord(fields) || !('data' in fields))
    throw invalid('expected an object with "data", such as {"data":{"url":"https://example.com"}}');
  const { data, delay = null, group: groupText = null, jobId: idText = null, ...others } = fields;
  const [unknown] = Object.keys(others);
  if (unknown !== undefined)
    throw invalid(
      `unknown field "${truncateForMessage(unknown)}"; use data, group, delay or jobId`,
    );
  // With an unset variable, all jobs would count as one.
  if (idText === '') throw invalid('"jobId" is empty; pass an id, or omit the field');
  const group = toName('group', groupText) ?? '';
  const jobId = toName('jobId', idText);
  const delayMs = toDelayMs(delay);
  const dataBytes = Buffer.byteLength(JSON.stringify(data, rejectInexact));
  if (dataBytes > limits.queueJobBytesMax)
    throw new Problem(
      'ERR_TOO_LARGE',
      `Cannot add the job: its data has ${dataBytes} bytes, and the limit is ${limits.queueJobBytesMax}; store it elsewhere, and add its key`,
    );
  const prefix = toNewJobPrefix(queue, group, delayMs, Date.now());
  const idPaths = jobId === undefined ? [] : [toQueuePath(queue, 'ids', jobId)];
  return {
    compares: idPaths.map((path) => ({ kind: 'exists', path, exists: false })),
    ifTrue: [
      {
        kind: 'create',
        prefix,
        body: Buffer.from(formatQueuedJob({ data, jobId })),
        lease: noLease,
      },
      ...[...idPaths, toQueuePath(queue, 'marker')].map(
        (path) => ({ kind: 'set', path, body: new Uint8Array(), rev: -1, lease: noLease }) as const,
      ),
    ],
    ifFalse: [],
  };
}

/** A worker would silently get another number, such as a rounded id of 64 bits. */
function rejectInexact(key: string, value: unknown): unknown {
  const size = typeof value === 'number' ? Math.abs(value) : 0;
  if (size <= Number.MAX_SAFE_INTEGER || (size > 2 ** 64 && Number.isFinite(size))) return value;
  const where = key === '' ? 'the data' : `"${truncateForMessage(key)}"`;
  throw invalid(`${where} is a number that JavaScript cannot hold exactly; send it as a string`);
}

function toName(field: string, value: unknown): string | undefined {
  if (value === null) return undefined;
  const isShort = typeof value === 'string' && value.length <= limits.queueNameLengthMax;
  const name = isShort ? escapeName(value) : null;
  if (name !== null && name.length <= limits.queueNameLengthMax) return name;
  throw invalid(
    `"${field}" must be a string of up to ${limits.queueNameLengthMax} characters, where a byte other than a letter or a digit may count as three`,
  );
}

function toDelayMs(delay: unknown): number {
  if (delay === null) return 0;
  const ms = typeof delay === 'string' ? parseLongDuration(delay) : null;
  if (ms !== null && ms >= 0 && ms <= limits.queueDelayMsMax) return Math.ceil(ms);
  const shown = truncateForMessage(JSON.stringify(delay));
  throw invalid(`"delay" must be a duration of up to 366d, such as "10m", not ${shown}`);
}
