import type { Command } from 'commander';
import type { Client } from '../../../client/index.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import type { Action, CommandContext } from '../subcommand.ts';
import { type Completions, complete } from './completions.ts';
import { scripts, shellNames } from './scripts.ts';

/** The user is waiting at the prompt, so slower lookups are abandoned. */
const lookupTimeoutMs = 1000;
/** The maximum number of candidates, which is more than a user would read. */
const namesMax = 256;

export const printScript: Action = async ({ terminal }, [shell = '']) => {
  const script = Object.hasOwn(scripts, shell) ? scripts[shell] : undefined;
  if (script !== undefined) return terminal.write(script);
  const line = `doozer: completion supports ${shellNames.join(', ')}, not "${shell}"`;
  throw new CliError(line, status.usage);
};

/** Prints the candidates for the completion scripts, or nothing if an error occurs. */
export async function printCandidates(
  context: CommandContext,
  program: Command,
  [name = '', ...words]: readonly string[],
): Promise<void> {
  const lines = await resolveCandidates(await complete(program, name, words), context).catch(
    () => [],
  );
  await context.terminal.write(lines.map((line) => `${line}\n`).join(''));
}

async function resolveCandidates(
  offer: Completions,
  { connect }: CommandContext,
): Promise<string[]> {
  switch (offer.kind) {
    case 'words':
      return offer.words.map(([word, text]) => (text === '' ? word : `${word}\t${text}`));
    case 'paths': {
      const { cluster, prefix } = offer;
      if (!prefix.startsWith('/')) return prefix === '' ? ['/'] : [];
      const signal = AbortSignal.timeout(lookupTimeoutMs);
      return listPaths(await connect(signal, cluster), prefix, signal);
    }
    case 'names': {
      const { cluster, directory, prefix } = offer;
      const signal = AbortSignal.timeout(lookupTimeoutMs);
      const client = await connect(signal, cluster);
      const files = await listPaths(client, `${directory}/${prefix}`, signal);
      return files.map((file) => file.slice(directory.length + 1).replace(/\/$/, ''));
    }
    default:
      return [`:${offer.kind}`];
  }
}

/** Lists the paths that start with `prefix`, one level deep. Directories get a trailing slash. */
async function listPaths(client: Client, prefix: string, signal: AbortSignal): Promise<string[]> {
  const folder = prefix.slice(0, prefix.lastIndexOf('/') + 1);
  const paths: string[] = [];
  for await (const name of client.list(folder.slice(0, -1) || '/', { signal })) {
    const path = `${folder}${name}`;
    if (!path.startsWith(prefix)) continue;
    paths.push(path);
    if (paths.length >= namesMax) break;
  }
  return Promise.all(
    paths.map(async (path) => {
      const entry = await client.stat(path, { signal });
      return entry?.kind === 'directory' ? `${path}/` : path;
    }),
  );
}
