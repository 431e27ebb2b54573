// The data options with which the program last ran on this machine, in the run directory.
import { isRecord, parseRecord } from '../../../base/index.ts';
import { type StoredOptions, toDataSource } from '../../run-loop/index.ts';
import { toStrings } from '../line-file.ts';
import { showsStart } from '../output/last-lines.ts';
import type { RunDirectory } from '../run-directory.ts';
import { readKeptViews } from './views.ts';

const file = 'options';

/** Reads the file, or creates it from the traces of a release up to 0.8.0, before those change. */
export function openStoredOptions(run: RunDirectory): StoredOptions {
  const { ranWithout, sources, starts, unkept } = parseRecord(run.readFirstLine(file) ?? '') ?? {};
  if (Array.isArray(sources) && sources.every(isRecord)) {
    return {
      sources: sources as StoredOptions['sources'][number][],
      ranWithout: ranWithout === true,
      starts: toStrings(starts),
      ...(typeof unkept === 'string' && { unkept }),
    };
  }
  const views = readKeptViews(run);
  const derived = {
    sources: views.map(toDataSource),
    ranWithout: views.length === 0 && showsStart(run),
    starts: [],
  };
  run.writeFirstLine(file, JSON.stringify(derived));
  return derived;
}

export async function writeStoredOptions(run: RunDirectory, options: StoredOptions): Promise<void> {
  if (!run.writeFirstLine(file, JSON.stringify(options)))
    throw new Error(`cannot write ${run.path}/${file}: is the disk full?`);
  await run.flush(file);
}

/** For a run that has neither data nor a lock, and therefore no `DataSync`. */
export function recordRunWithoutData(run: RunDirectory): void {
  run.writeFirstLine(file, JSON.stringify({ ...openStoredOptions(run), ranWithout: true }));
}
