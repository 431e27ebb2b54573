import { decodeText, limits } from '../../base/index.ts';
import type { Decision, Operation } from '../../client/index.ts';
import { quote } from '../arguments/quoted.ts';
import { messageFlag } from '../arguments/shared-flags.ts';
import { parseTransaction } from '../arguments/txn-text.ts';
import { CliError, status } from '../output/cli-error.ts';
import { bytesField, type Json, jsonLine } from '../output/output.ts';
import { defineCommand } from '../subcommand.ts';

export const txn = defineCommand({
  name: 'txn',
  argumentNames: [],
  flags: [messageFlag],
  summary: 'compare and write several files atomically',
  help: `Reads a transaction from standard input: comparisons, a line "then", operations, and optionally a line "else" with other
operations. If all comparisons hold, the "then" operations run; otherwise the "else" operations do. They are applied
atomically: if one is rejected, none takes effect. Write one comparison or operation per line; "#" starts a comment.

Comparisons. A missing file has revisions 0 and lease 0, and its value satisfies only !=.
  exists PATH                 the file exists
  absent PATH                 the file does not exist
  created PATH RELATION REV   the revision that created the file; RELATION is one of = != < >
  changed PATH RELATION REV   the revision of its last write
  value PATH RELATION "TEXT"  its body
  lease PATH RELATION ID      its lease; RELATION is = or !=

Operations. REV is a guard, as in the set and del commands. The default, -1, matches any revision.
  set PATH [REV] "TEXT" [lease ID]
  del PATH [REV]
  get PATH
  create PREFIX "TEXT" [lease ID]  creates a file with an increasing name, such as PREFIX0000000000000042
  count PATH DIFFERENCE            adds to an integer; a missing file counts as 0

In a TEXT, \\" \\\\ \\n \\r \\t and \\xNN stand for a quote, a backslash, line feed, carriage return, tab, and any byte.

Prints one line per executed operation: its name, the path, and the file's revision (0 if it does not exist; for del, the
revision of the deletion). count adds the sum, and get adds the quoted body. The exit status is 0 if the comparisons
held, and 1 if not. With --json, each line is {"operation": NAME, "path": PATH, "revision": REV}; count adds "sum", and
get adds "body", or "bodyBase64" if the body is not UTF-8.

  doozer txn <<END
  changed /config/colour = 17
  absent /frozen
  then
  set /config/colour "blue"
  count /config/changes +1
  else
  get /config/colour
  END`,
  run: async ({ connect, isJson, terminal }) => {
    const text = decodeInput(await terminal.readInput(limits.frameBytesMax));
    const transaction = parseTransaction(text, await import('../../client/connect/index.ts'));
    const client = await connect();
    const decision: Decision = await client.transact(transaction);
    const operations = decision.succeeded ? transaction.ifTrue : transaction.ifFalse;
    const lines = operations.map((operation, i) => {
      const result = decision.results[i];
      return isJson ? jsonLine(resultToJson(operation, result)) : formatResult(operation, result);
    });
    if (lines.length > 0) await terminal.write(lines.join(''));
    return decision.succeeded ? status.done : status.not;
  },
});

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
