import type { Client } from '../../client/index.ts';
import { Complaint, status } from '../complaint.ts';
import { type Offer, offerDoozer, offerDoozerd } from '../shells/offer.ts';
import { scripts } from '../shells/scripts.ts';
import type { Verb, VerbContext } from '../verb.ts';

/** The user is waiting at the prompt, so slower lookups are abandoned. */
const patienceMs = 1000;
/** The maximum number of candidates, which is more than a user would read. */
const namesMax = 256;

const shells = Object.keys(scripts);

export const completion: Verb = {
  name: 'completion',
  args: ['shell', '[words...]'],
  usage: shells.join(' | '),
  words: { shell: shells },
  summary: 'print a shell completion script for doozer and doozerd',
  help: `Prints a script that completes options, commands and cluster paths for doozer and doozerd. Paths come from the
cluster given by -a on the command line or by DOOZER_URI, provided that it responds within a second.

  bash  source <(doozer completion bash)
  zsh   source <(doozer completion zsh)
  fish  doozer completion fish | source`,
  run: async (context, [shell = '', program = '', ...words]) => {
    if (shell === 'candidates') return candidates(context, program, words);
    const script = Object.hasOwn(scripts, shell) ? scripts[shell] : undefined;
    if (script === undefined || program !== '') {
      const line = `doozer: completion supports ${shells.join(', ')}, not "${shell}"`;
      throw new Complaint(line, status.usage);
    }
    await context.terminal.write(script);
    return status.done;
  },
};

/** Prints the candidates for the completion scripts, or nothing if an error occurs. */
async function candidates(
  context: VerbContext,
  program: string,
  words: readonly string[],
): Promise<number> {
  const offer = program === 'doozerd' ? offerDoozerd(words) : offerDoozer(words, context.verbs);
  const lines = await linesOf(offer, context).catch(() => []);
  await context.terminal.write(lines.map((line) => `${line}\n`).join(''));
  return status.done;
}

async function linesOf(offer: Offer, { connect }: VerbContext): Promise<string[]> {
  switch (offer.kind) {
    case 'words':
      return offer.words.map(([word, text]) => (text === '' ? word : `${word}\t${text}`));
    case 'paths': {
      const { flags, prefix } = offer;
      if (!prefix.startsWith('/')) return prefix === '' ? ['/'] : [];
      const signal = AbortSignal.timeout(patienceMs);
      return pathsBelow(await connect(signal, flags), prefix, signal);
    }
    case 'names': {
      const { flags, folder, prefix } = offer;
      const signal = AbortSignal.timeout(patienceMs);
      const client = await connect(signal, flags);
      const files = await pathsBelow(client, `${folder}/${prefix}`, signal);
      return files.map((file) => file.slice(folder.length + 1).replace(/\/$/, ''));
    }
    default:
      return [`:${offer.kind}`];
  }
}

/** Lists the paths that start with `prefix`, one level deep. Directories get a trailing slash. */
async function pathsBelow(client: Client, prefix: string, signal: AbortSignal): Promise<string[]> {
  const folder = prefix.slice(0, prefix.lastIndexOf('/') + 1);
  const found: string[] = [];
  for await (const name of client.list(folder.slice(0, -1) || '/', { signal })) {
    const path = `${folder}${name}`;
    if (!path.startsWith(prefix)) continue;
    found.push(path);
    if (found.length >= namesMax) break;
  }
  return Promise.all(
    found.map(async (path) => {
      const what = await client.stat(path, { signal });
      return what?.kind === 'directory' ? `${path}/` : path;
    }),
  );
}
