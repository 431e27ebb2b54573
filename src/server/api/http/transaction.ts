import {
  decodeText,
  isRecord,
  isTooDeep,
  jsonTooDeepMessage,
  leaseId,
  limits,
  noLease,
} from '../../../base/index.ts';
import { sequencePath } from '../../../core/paths/index.ts';
import {
  type NativeCompare,
  type NativeOperation,
  type NativeResult,
  relations,
} from '../../../protocol/native/index.ts';
import { readBody } from './body.ts';
import type { Exchange } from './exchange.ts';
import { formatBodyField } from './fields.ts';
import { Problem } from './problem.ts';
import { mediaTypes, send } from './response.ts';
import { toTtlField } from './ttl.ts';
import { withoutSession } from './write.ts';

/**
 * Handles POST /v1/transaction, which changes several files atomically. It uses the same terms as
 * `doozer txn`.
 */
export async function transact(exchange: Exchange): Promise<void> {
  const { connection, request, response, session } = exchange;
  const bytes = await readBody(request, response, limits.httpJsonBytesMax);
  const branches = await connection.runInTurn(bytes.length, () => parseTransaction(bytes));
  const decided = await session.request({
    kind: 'transact',
    tag: session.nextTag(),
    ...branches,
    ...withoutSession,
  });
  const { revision, succeeded } = decided;
  const { memory } = connection;
  const resultBytes = decided.results.reduce(
    (sum, result) => sum + (result.kind === 'read' ? (result.file?.body.length ?? 0) : 0),
    0,
  );
  memory.result.setBytes(resultBytes);
  await memory.reserveOutput(resultBytes);
  await connection.runInTurn(resultBytes, () => {
    const results = (succeeded ? branches.ifTrue : branches.ifFalse).map((operation, i) =>
      resultJson(operation, decided.results[i]),
    );
    const text = `{"succeeded":${succeeded},"revision":${revision},"results":[${results.join()}]}\n`;
    send(response, 200, mediaTypes.json, text);
  });
}

export type Transaction = {
  readonly compares: readonly NativeCompare[];
  readonly ifTrue: readonly NativeOperation[];
  readonly ifFalse: readonly NativeOperation[];
};

function parseTransaction(bytes: Uint8Array): Transaction {
  const advice = `split it into transactions of at most ${limits.transactionOperationsMax} compares and operations`;
  const fields = new JsonFieldReader(
    parseJsonBody(bytes, 'transaction', advice),
    'the transaction',
  );
  const transaction = {
    compares: fields.list('compares', parseCompare),
    ifTrue: fields.list('ifTrue', parseOperation),
    ifFalse: fields.list('ifFalse', parseOperation),
  };
  fields.rejectUnreadFields();
  return transaction;
}

/** Counts the commas outside strings. Parsing takes far longer for many small values than for a few large ones. */
function countSeparators(text: string): number {
  let count = 0;
  let isInString = false;
  for (let i = 0; i < text.length; i++) {
    const char = text[i];
    if (char === '"') isInString = !isInString;
    else if (char === '\\') i++;
    else if (char === ',' && !isInString) count++;
  }
  return count;
}

/** @param advice  says what to do about a body with too many values. */
export function parseJsonBody(bytes: Uint8Array, subject: string, advice: string): unknown {
  const text = decodeText(bytes);
  if (text !== null && countSeparators(text) >= limits.httpJsonValuesMax) {
    throw new Problem(
      'ERR_TOO_LARGE',
      `The ${subject} has more than ${limits.httpJsonValuesMax} JSON values: ${advice}`,
    );
  }
  try {
    if (text === null) throw new Error('it is not valid UTF-8');
    if (isTooDeep(text)) throw new Error(jsonTooDeepMessage);
    return JSON.parse(text);
  } catch (error) {
    const reason = error instanceof Error ? error.message : 'unknown error';
    throw new Problem(
      'ERR_BAD_ARGUMENT',
      `The ${subject} is not valid JSON: ${reason.slice(0, 200)}`,
    );
  }
}

const signs = ['=', '!=', '<', '>'] as const;

function parseCompare(fields: JsonFieldReader): NativeCompare {
  const kind = fields.choice('compare', [
    'exists',
    'absent',
    'created',
    'changed',
    'value',
    'lease',
  ]);
  const path = fields.text('path');
  if (kind === 'exists' || kind === 'absent')
    return { kind: 'exists', path, exists: kind === 'exists' };
  const sign = fields.choice('relation', kind === 'lease' ? ['=', '!='] : signs, '=');
  const relation = relations[sign];
  if (kind === 'value') return { kind, path, relation, body: fields.body() };
  if (kind === 'lease') return { kind, path, lease: fields.lease(), equal: sign === '=' };
  return { kind, path, relation, revision: fields.integer('revision') };
}

function parseOperation(fields: JsonFieldReader): NativeOperation {
  const kind = fields.choice('operation', ['set', 'del', 'get', 'create', 'count']);
  const path = fields.text('path');
  switch (kind) {
    case 'get':
      return { kind, path };
    case 'set':
      return {
        kind,
        path,
        body: fields.body(),
        rev: fields.integer('guard', -1),
        lease: fields.lease(),
        ...fields.ttl(),
      };
    case 'del':
      return { kind: 'delete', path, rev: fields.integer('guard', -1) };
    case 'create':
      return { kind, prefix: path, body: fields.body(), lease: fields.lease(), ...fields.ttl() };
    default: {
      const [delta, rev] = [fields.integer('delta'), fields.integer('guard', -1)];
      const ttl = fields.ttl();
      return { kind: 'count', path, delta, rev, ...ttl, ...('ttlMs' in ttl && { isWindow: true }) };
    }
  }
}

/** Formats a result like `doozer -json txn`. */
function resultJson(operation: NativeOperation, result: NativeResult | undefined): string {
  const word = operation.kind === 'delete' ? 'del' : operation.kind;
  const file = result?.kind === 'read' ? result.file : null;
  const revision = result?.kind === 'read' ? (file?.revision ?? 0) : (result?.revision ?? 0);
  const path =
    operation.kind === 'create' ? sequencePath(operation.prefix, revision) : operation.path;
  const head = `{"operation":"${word}","path":"${path}","revision":${revision}`;
  if (result?.kind === 'counted') {
    const left = result.leftMs === undefined ? '' : `,"leftMs":${result.leftMs}`;
    return `${head},"sum":${result.value}${left}}`;
  }
  return file === null ? `${head}}` : `${head},${formatBodyField(file.body)}}`;
}

/** Uses a loop, because a regular expression that ends in `+$` would take quadratic time. */
function stripPadding(base64: string): string {
  let end = base64.length;
  while (base64[end - 1] === '=') end--;
  return base64.slice(0, end);
}

/**
 * Validates a JSON object from a client, field by field. Errors name the location of the invalid
 * value.
 */
class JsonFieldReader {
  readonly #unreadFields: Map<string, unknown>;
  readonly #location: string;

  constructor(value: unknown, location: string) {
    this.#location = location;
    if (!isRecord(value)) {
      throw this.#createProblem('expected an object');
    }
    this.#unreadFields = new Map(Object.entries(value));
  }

  #createProblem(reason: string): Problem {
    return new Problem('ERR_BAD_ARGUMENT', `Cannot parse ${this.#location}: ${reason}`);
  }

  #takeField(name: string): unknown {
    const value = this.#unreadFields.get(name);
    this.#unreadFields.delete(name);
    return value;
  }

  text(name: string): string {
    const value = this.#takeField(name);
    if (typeof value === 'string') return value;
    throw this.#createProblem(`"${name}" must be a string`);
  }

  choice<const Choice extends string>(
    name: string,
    choices: readonly Choice[],
    fallback?: Choice,
  ): Choice {
    const value = this.#takeField(name) ?? fallback;
    const word = choices.find((one) => one === value);
    if (word !== undefined) return word;
    throw this.#createProblem(`"${name}" must be one of ${choices.join(', ')}`);
  }

  integer(name: string, fallback?: number): number {
    const value = this.#takeField(name) ?? fallback;
    if (typeof value === 'number' && Number.isSafeInteger(value)) return value;
    throw this.#createProblem(`"${name}" must be an integer`);
  }

  /** Returns the lease id, or 0 for no lease. */
  lease() {
    const id = this.integer('lease', noLease);
    if (id >= 0) return leaseId(id);
    throw this.#createProblem('"lease" must be a lease id, or 0 for no lease');
  }

  ttl(): ReturnType<typeof toTtlField> {
    return toTtlField(this.#takeField('ttl'));
  }

  /** Reads the body from `body` (text) or `bodyBase64`. */
  body(): Uint8Array {
    if (!this.#unreadFields.has('bodyBase64')) {
      const text = this.text('body');
      // A lone surrogate has no UTF-8 encoding, and would be stored as a replacement character.
      if (!/\p{Surrogate}/u.test(text)) return Buffer.from(text);
      throw this.#createProblem(
        '"body" contains a lone surrogate: send binary data as "bodyBase64"',
      );
    }
    const text = this.text('bodyBase64');
    const bytes = Buffer.from(text, 'base64');
    if (stripPadding(bytes.toString('base64')) === stripPadding(text)) return bytes;
    throw this.#createProblem('"bodyBase64" must be valid base64 (RFC 4648)');
  }

  list<T>(name: string, read: (fields: JsonFieldReader) => T): readonly T[] {
    const value = this.#takeField(name) ?? [];
    if (!Array.isArray(value)) throw this.#createProblem(`"${name}" must be an array`);
    return value.map((item: unknown, i) => {
      const fields = new JsonFieldReader(item, `${name}[${i}]`);
      const one = read(fields);
      fields.rejectUnreadFields();
      return one;
    });
  }

  /** Rejects any field that was not read. */
  rejectUnreadFields(): void {
    const [name] = this.#unreadFields.keys();
    if (name !== undefined) throw this.#createProblem(`unknown field "${name.slice(0, 80)}"`);
  }
}
