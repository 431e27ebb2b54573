import type { Client } from '../../client/index.ts';
import { CliError, status } from '../output/cli-error.ts';
import { type Completions, completeDoozer, completeDoozerd } from '../shells/completions.ts';
import { scripts } from '../shells/scripts.ts';
import type { CommandContext, Subcommand } from '../subcommand.ts';

/** The user is waiting at the prompt, so slower lookups are abandoned. */
const lookupTimeoutMs = 1000;
/** The maximum number of candidates, which is more than a user would read. */
const namesMax = 256;

const shells = Object.keys(scripts);

export const completion: Subcommand = {
  name: 'completion',
  argumentNames: ['shell', '[words...]'],
  hasRawArguments: true,
  usage: shells.join(' | '),
  choicesByArgument: { shell: shells },
  summary: 'print a shell completion script for doozer and doozerd',
  help: `Prints a script that completes options, commands and cluster paths for doozer and doozerd. Paths come from the
cluster given by --address on the command line or by DOOZER_URI, provided that it responds within a second.

  bash  source <(doozer completion bash)
  zsh   source <(doozer completion zsh)
  fish  doozer completion fish | source`,
  run: async (context, [shell = '', program = '', ...words]) => {
    if (shell === 'candidates') return printCandidates(context, program, words);
    const script = Object.hasOwn(scripts, shell) ? scripts[shell] : undefined;
    if (script === undefined || program !== '') {
      const line = `doozer: completion supports ${shells.join(', ')}, not "${shell}"`;
      throw new CliError(line, status.usage);
    }
    await context.terminal.write(script);
    return status.done;
  },
};

/** Prints the candidates for the completion scripts, or nothing if an error occurs. */
async function printCandidates(
  context: CommandContext,
  program: string,
  words: readonly string[],
): Promise<number> {
  const subcommands = (await context.loadCommandGroups()).flatMap(({ commands }) => commands);
  const offer = program === 'doozerd' ? completeDoozerd(words) : completeDoozer(words, subcommands);
  const lines = await resolveCandidates(offer, context).catch(() => []);
  await context.terminal.write(lines.map((line) => `${line}\n`).join(''));
  return status.done;
}

async function resolveCandidates(
  offer: Completions,
  { connect }: CommandContext,
): Promise<string[]> {
  switch (offer.kind) {
    case 'words':
      return offer.words.map(([word, text]) => (text === '' ? word : `${word}\t${text}`));
    case 'paths': {
      const { flags, prefix } = offer;
      if (!prefix.startsWith('/')) return prefix === '' ? ['/'] : [];
      const signal = AbortSignal.timeout(lookupTimeoutMs);
      return listPaths(await connect(signal, flags), prefix, signal);
    }
    case 'names': {
      const { flags, directory, prefix } = offer;
      const signal = AbortSignal.timeout(lookupTimeoutMs);
      const client = await connect(signal, flags);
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
