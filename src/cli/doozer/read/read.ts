// Commands that read from the cluster: `cat`, `get`, `stat`, `rev` and `self`.
import type { FileContent } from '../../../client/index.ts';
import { walkPrefix } from '../../../operations/files/listing.ts';
import { formatWrittenBy, writtenByField } from '../../../protocol/native/index.ts';
import {
  parseFileArgument,
  parsePathArgument,
  parsePrefixArgument,
  slashHint,
} from '../../kit/arguments/path-argument.ts';
import { writeBuffered } from '../../kit/output/buffered-output.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import { withErrorPath } from '../../kit/output/errors.ts';
import { bytesField, jsonLine } from '../../kit/output/output.ts';
import { formatExpiry, statJson } from '../../kit/output/records.ts';
import { adviseOnMissingPath, describeMissingPath, warnIfEtcdKey } from '../files/missing-path.ts';
import type { Action, CommandContext } from '../subcommand.ts';

type CatOptions = { readonly rev?: number };

export const cat: Action<CatOptions> = async (context, given) => {
  const { printNotice, print, terminal } = context;
  let exit: number = status.done;
  for await (const [path, file] of readFiles(context, given.map(parsePathArgument))) {
    if (file === null) {
      printNotice(await describeMissingPath(context, path));
      exit = status.not;
      continue;
    }
    const isOpenLine =
      terminal.isOutputTty === true && file.body.length > 0 && file.body.at(-1) !== 0x0a;
    await print(
      isOpenLine ? Buffer.concat([file.body, newline]) : file.body,
      fileToJson(path, file),
    );
  }
  return exit;
};

type GetOptions = {
  readonly prefix?: boolean;
  readonly keysOnly?: boolean;
  readonly printValueOnly?: boolean;
  readonly rev?: number;
};

export const get: Action<GetOptions> = async (context, paths) => {
  const { options, isJson, print, terminal } = context;
  if (options.prefix) {
    await writeBuffered(terminal, formatPrefixes(context, paths.map(parsePrefixArgument)));
    return;
  }
  for (const path of paths) if (path !== '/') parseFileArgument(path);
  for await (const [path, file] of readFiles(context, paths)) {
    if (file === null) await warnIfEtcdKey(context, path);
    const plain = file && (options.keysOnly ? `${path}\n` : file.body);
    if (isJson || plain?.length) await print(plain ?? '', fileToJson(path, file));
  }
};

const newline = Buffer.from('\n');

/** Reads several paths at one revision, so that the output is a consistent snapshot. */
async function* readFiles(
  { connect, options }: CommandContext<CatOptions>,
  paths: readonly string[],
): AsyncGenerator<readonly [string, FileContent | null]> {
  const client = await connect();
  const revision = options.rev || (paths.length === 1 ? null : await client.revision());
  for (const path of paths) {
    const read = client.get(path, revision === null ? {} : { revision });
    const file = await read.catch((error: unknown) => {
      throw paths.length === 1 ? error : withErrorPath(path, error);
    });
    yield [path, file];
  }
}

async function* formatPrefixes(
  context: CommandContext<GetOptions>,
  prefixes: readonly string[],
): AsyncGenerator<string | Uint8Array> {
  const { connect, options, isJson } = context;
  const client = await connect();
  const revision = options.rev || (await client.revision());
  for (const prefix of prefixes) {
    let isEmpty = true;
    for await (const file of walkPrefix(client, prefix, { revision })) {
      isEmpty = false;
      if (isJson) yield jsonLine(fileToJson(file.path, file));
      if (!isJson && !options.printValueOnly) yield `${file.path}\n`;
      if (!isJson && !options.keysOnly) yield* [file.body, newline];
    }
    if (isEmpty) await warnIfEtcdKey(context, prefix);
  }
}

function fileToJson(path: string, file: FileContent | null) {
  const { body, by, created, lease, revision } = file ?? noFile;
  return {
    path,
    revision,
    created,
    lease,
    ...(file?.leftMs !== undefined && { leftMs: file.leftMs }),
    ...(body === null ? { body } : bytesField('body', body)),
    ...writtenByField(by),
  };
}

const noFile = { revision: 0, created: 0, lease: 0, body: null, by: null } as const;

export const stat: Action = async (context, [path = '']) => {
  const { connect, print, terminal } = context;
  const client = await connect();
  const entry = path.startsWith('/') ? await client.stat(path) : null;
  if (entry === null) {
    const advice = (await adviseOnMissingPath(context, path)) || slashHint(path);
    throw new CliError(`No such file or directory: ${path}${advice}`);
  }
  if (entry.kind === 'directory') {
    await print(`d ${entry.count}\n`, { path, ...entry });
    return;
  }
  const { by, revision, size } = entry;
  // Scripts parse the one-line format, so the details are shown only on a terminal.
  const details =
    terminal.isOutputTty === true ? [by && `by ${formatWrittenBy(by)}`, formatExpiry(entry)] : [];
  const lines = [`${revision} ${size}`, ...details.filter(Boolean)];
  await print(`${lines.join('\n')}\n`, statJson(path, entry));
};

export const rev: Action = async ({ connect, print }) => {
  const client = await connect();
  const revision = await client.revision();
  await print(`${revision}\n`, { revision });
};

export const self: Action = async ({ connect, print }) => {
  const client = await connect();
  const node = await client.self();
  await print(node, { node });
};
