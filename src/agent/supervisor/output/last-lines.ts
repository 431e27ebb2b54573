import { limits } from '../../../base/index.ts';
import type { RunDirectory } from '../run-directory.ts';
import { readCheckpoint } from './checkpoint.ts';
import { notePrefix } from './line-reader.ts';
import { OutputLog } from './log.ts';
import { Spool, streams } from './spool.ts';

/**
 * The supervisor message that precedes the output of each start. It is also searched for in stored
 * logs, so it must not change.
 */
export const startMessage = (name: string): string => `${name} is started`;

/** A stack frame of Node, Java, .NET or Ruby, or a native one as V8 and Rust print it. */
const stackFrame = /^\s+(?:at|from) \S|^\s*\d+: +(?:0x)?[0-9a-f]{6,}\b/;
const framesKept = 2;
/** The line that names the cause of a crash, ahead of a long dump. */
const fatalLine = /^(?:fatal error|fatal python error|panic):|OutOfMemoryError|out of memory/i;

/** Returns the last lines of output, including the supervisor's own messages. */
export const lastLines = (runDirectory: RunDirectory): readonly string[] =>
  readLines(runDirectory).slice(-limits.runLinesKept).map(sanitize);

/** Returns true if the recent output shows that the program has run. */
export const showsStart = (runDirectory: RunDirectory): boolean =>
  readLines(runDirectory).some(
    (line) => !line.startsWith(notePrefix) || line === notePrefix + startMessage(runDirectory.name),
  );

/** The last lines of the program's latest start, shortened so that the cause of a crash stays visible. */
export function linesSinceStart(runDirectory: RunDirectory): readonly string[] {
  const all = readLines(runDirectory);
  const start = all.lastIndexOf(notePrefix + startMessage(runDirectory.name));
  const own = all.slice(start + 1).filter((line) => !line.startsWith(notePrefix));
  const lines = shortenStacks(own.map(sanitize).filter(Boolean));
  const last = lines.slice(-limits.runLinesKept);
  const cause = lines.findLast((line) => fatalLine.test(line));
  return cause === undefined || last.includes(cause) ? last : [cause, '...', ...last.slice(2)];
}

function shortenStacks(lines: readonly string[]): readonly string[] {
  const kept: string[] = [];
  let frames = 0;
  for (const line of lines) {
    frames = stackFrame.test(line) ? frames + 1 : 0;
    if (frames <= framesKept + 1) kept.push(line);
    else kept[kept.length - 1] = `    ... ${frames - framesKept} more frames`;
  }
  return kept;
}

function readLines(runDirectory: RunDirectory): readonly string[] {
  const texts = [new OutputLog(runDirectory.path).readTail(), ...readUnlogged(runDirectory)];
  return texts.flatMap((text) => text.split('\n')).filter((line) => line.trim() !== '');
}

/** Output that is not in the log yet, because a line is unfinished or no supervisor runs. */
export function readUnlogged(runDirectory: RunDirectory): readonly string[] {
  const checkpoint = readCheckpoint(runDirectory);
  if (checkpoint === null) return [];
  return streams.map((stream) => {
    const spool = new Spool(runDirectory.path, stream);
    const from = Math.max(checkpoint.logged[stream], spool.endOffset - limits.runOutputKeptBytes);
    const text = spool.read(from, spool.endOffset).toString();
    spool.close();
    return text;
  });
}

/** Removes colours and other terminal controls, and limits the length. */
const sanitize = (line: string): string =>
  line
    .replaceAll(/\u001b(?:\[[0-9;?]*[A-Za-z]|\][^\u0007]*\u0007?|.)/g, '')
    .replaceAll(/[\u0000-\u0008\u000b-\u001f\u007f-\u009f]/g, '')
    .trimEnd()
    .slice(0, limits.runLineCharactersMax);
