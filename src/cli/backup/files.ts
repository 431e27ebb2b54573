// `doozer backup get` and `put`: read files from a backup without restoring a cluster, and write
// missing ones back.

import { ClusterError, limits, utf8 } from '../../base/index.ts';
import type { Client } from '../../client/index.ts';
import {
  compileGlob,
  controlFolder,
  type Glob,
  isBelow,
  parsePath,
} from '../../core/paths/index.ts';
import type { Restored, StoredFile } from '../../server/backup/index.ts';
import { Complaint, status } from '../complaint.ts';
import { errorAt } from '../errors.ts';
import { lastGiven } from '../go-flags.ts';
import { bytesField, exactText, type Json, jsonLine } from '../output.ts';
import type { VerbContext } from '../verb.ts';
import type { Action } from './action.ts';
import { progressTold, wantedAt } from './wanted.ts';

/** The number of lines that are buffered for one write. */
const linesTogether = 256;

export const get: Action = {
  args: ['store', 'glob'],
  run: async (context, [url = '', text = '']) => {
    const glob = compileGlob(text);
    if (glob === null)
      throw wrong(`invalid path or glob "${text}": expected one such as /config/**`);
    const { state, wallMs } = await restored(context, url);
    const { filesIn, textOfMs } = await import('../../server/backup/index.ts');
    const moment = `${textOfMs(wallMs)}, revision ${state.revision}`;
    const { isJson, note, terminal } = context;
    let lines: string[] = [];
    let count = 0;
    for (const file of filesIn(state, glob)) {
      count += 1;
      if (glob.exact !== null && !isJson) await terminal.write(file.body);
      else lines.push(isJson ? jsonLine(jsonOf(file)) : `${file.path}\n`);
      if (lines.length < linesTogether) continue;
      await terminal.write(lines.join(''));
      lines = [];
    }
    if (lines.length > 0) await terminal.write(lines.join(''));
    note(count > 0 ? `as of ${moment}` : `no file matched ${text} as of ${moment}${hint(glob)}`);
    return count > 0 ? status.done : status.not;
  },
};

async function restored(context: VerbContext, url: string): Promise<Restored> {
  const { flags, note, terminal } = context;
  const wanted = wantedAt(lastGiven(flags, 'at'), note, wrong);
  const keyFile = lastGiven(flags, 'backup-key');
  const cluster = lastGiven(flags, 'c');
  const { readState } = await import('../../server/daemon/index.ts');
  const asked = { url, keyFile, cluster, wanted, progress: progressTold(note) };
  const { restored: found } = await readState(asked, terminal.env);
  for (const what of found.damage) note(`${what}; restored without it`);
  if (found.clockWarning !== null) note(`warning: ${found.clockWarning}`);
  return found;
}

const hint = ({ exact }: Glob): string =>
  exact === null ? '' : `; to list a directory, use ${exact === '/' ? '' : exact}/**`;

const wrong = (reason: string): Complaint => new Complaint(`doozer: ${reason}`, status.failed);

const jsonOf = ({ body, ...file }: StoredFile): Json => ({ ...file, ...bytesField('body', body) });

/** The number of files that are written concurrently. */
const putsTogether = 64;

export const put: Action = {
  args: [],
  run: async (context) => {
    const input = await context.terminal.readInput(limits.backupPutBytesMax);
    const files = readFiles(input);
    if (files.length === 0)
      context.note('doozer: warning: standard input lists no files, so nothing was written');
    const client = await context.connect();
    let isWhole = true;
    for (let at = 0; at < files.length; at += putsTogether) {
      const some = files.slice(at, at + putsTogether);
      const done = await Promise.all(some.map((file) => putBack(client, file)));
      const lines = done.map(({ path, outcome, revision }) =>
        context.isJson ? jsonLine({ path, outcome, revision }) : `${outcome} ${path}\n`,
      );
      await context.terminal.write(lines.join(''));
      for (const { error } of done) {
        if (error !== null) context.note(error);
        isWhole &&= error === null;
      }
    }
    return isWhole ? status.done : status.failed;
  },
};

/** A file as printed by `get -json`. */
type FileText = { readonly path: string; readonly body: Uint8Array; readonly lease: number };

/**
 * @throws CliError with the number of the first invalid line. Nothing has been written at that
 * point.
 */
function readFiles(input: Uint8Array): FileText[] {
  const text = exactText(input);
  if (text === null)
    throw wrong(
      'standard input is not UTF-8 text: expected the output of "doozer backup get -json"',
    );
  return text.split('\n').flatMap((line, i) => {
    if (line.trim() === '') return [];
    const file = readFile(line);
    if (file !== null) return [file];
    throw wrong(`line ${i + 1} is invalid: expected the output of "doozer backup get -json"`);
  });
}

function readFile(line: string): FileText | null {
  try {
    // Trimming also removes a byte order mark that an editor may have added.
    const { path, lease, body, bodyBase64 } = JSON.parse(line.trim());
    if (typeof path !== 'string' || typeof lease !== 'number') return null;
    if (typeof body === 'string') return { path, lease, body: utf8(body) };
    if (typeof bodyBase64 !== 'string') return null;
    return { path, lease, body: Buffer.from(bodyBase64, 'base64') };
  } catch {
    return null;
  }
}

/**
 * The outcome is `kept` if a file already exists at the path, and `left` if the file is in /ctl or
 * had a lease.
 */
type PutBack = {
  readonly path: string;
  readonly outcome: 'put' | 'kept' | 'left' | 'failed';
  readonly revision: number;
  readonly error: ClusterError | null;
};

async function putBack(client: Client, { path, body, lease }: FileText): Promise<PutBack> {
  const told = { path, revision: 0, error: null };
  const at = parsePath(path);
  if (lease !== 0 || (at !== null && isBelow(at, controlFolder)))
    return { ...told, outcome: 'left' };
  try {
    return { ...told, outcome: 'put', revision: await client.set(path, body, 0) };
  } catch (error) {
    if (!(error instanceof ClusterError) || error.retry !== 'never') throw error;
    if (error.code === 'ERR_REV_MISMATCH') return { ...told, outcome: 'kept' };
    return { ...told, outcome: 'failed', error: errorAt(path, error) as ClusterError };
  }
}
