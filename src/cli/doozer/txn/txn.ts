import { decodeText, limits, quote } from '../../../base/index.ts';
import type { Decision, Operation } from '../../../client/index.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import { bytesField, type Json, jsonLine } from '../../kit/output/output.ts';
import type { Action } from '../subcommand.ts';
import { parseTransaction } from './txn-text.ts';

export const txn: Action = async ({ connect, isJson, terminal }) => {
  const text = decodeInput(await terminal.readInput(limits.frameBytesMax));
  const transaction = parseTransaction(text, await import('../../../client/connect/index.ts'));
  const client = await connect();
  const decision: Decision = await client.transact(transaction);
  const operations = decision.succeeded ? transaction.ifTrue : transaction.ifFalse;
  const lines = operations.map((operation, i) => {
    const result = decision.results[i];
    return isJson ? jsonLine(resultToJson(operation, result)) : formatResult(operation, result);
  });
  if (lines.length > 0) await terminal.write(lines.join(''));
  return decision.succeeded ? status.done : status.not;
};

function decodeInput(bytes: Uint8Array): string {
  const text = decodeText(bytes);
  if (text !== null) return text;
  throw new CliError('Error: the transaction is not valid UTF-8; write other bytes as \\xNN');
}

/** The result of any kind of operation. */
type AnyOperationResult =
  | {
      readonly revision: number;
      readonly path?: string;
      readonly body?: Uint8Array;
      readonly value?: number;
    }
  | null
  | undefined;

function formatResult(operation: Operation, result: AnyOperationResult): string {
  const { body, name, path, revision, sum } = resultFields(operation, result);
  const more = body !== null ? ` ${quote(body)}` : sum !== null ? ` ${sum}` : '';
  return `${name} ${path} ${revision}${more}\n`;
}

function resultToJson(operation: Operation, result: AnyOperationResult): Json {
  const { body, name, path, revision, sum } = resultFields(operation, result);
  return {
    operation: name,
    path,
    revision,
    ...(body !== null && bytesField('body', body)),
    ...(sum !== null && { sum }),
  };
}

/** Extracts the fields that are printed for an operation. */
function resultFields(operation: Operation, result: AnyOperationResult) {
  return {
    name: operation.kind === 'delete' ? 'del' : operation.kind,
    path: result?.path ?? operationPath(operation),
    revision: result?.revision ?? 0,
    body: result?.body ?? null,
    sum: result?.value ?? null,
  };
}

const operationPath = (operation: Operation): string =>
  operation.kind === 'create' ? operation.prefix : operation.path;
