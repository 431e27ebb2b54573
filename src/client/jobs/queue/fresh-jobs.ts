// Lets a small claim carry the bodies of jobs that were just added, so that they start without a read.
import { evictOldest, toExportText } from '../../../base/index.ts';
import { parseReadyName } from '../../../core/jobs/index.ts';
import { type Compare, type Event, when } from '../../data/index.ts';

type AddedFile = Pick<Event, 'body' | 'path'> & { readonly revision: number };

/** A larger claim shares its read among its jobs, and the nodes would store more than that saves. */
const claimJobsMax = 8;
const bodyBytesMax = 1024;
const filesMax = 64;

export class FreshJobs {
  readonly #fileByName = new Map<string, AddedFile>();

  /** Takes each write in `ready`. */
  note(name: string, file: AddedFile): void {
    if (file.body.length > bodyBytesMax || parseReadyName(name)?.position !== file.revision) return;
    evictOldest(this.#fileByName, filesMax);
    this.#fileByName.set(name, file);
  }

  /** Returns `null` unless all bodies are known. The claim must have the compares, or a deleted job could start. */
  take(names: readonly string[]): { bodies: string[]; compares: Compare[] } | null {
    const [bodies, compares]: [string[], Compare[]] = [[], []];
    for (const name of names) {
      const file = this.#fileByName.get(name);
      if (file === undefined) continue;
      this.#fileByName.delete(name);
      const text = names.length > claimJobsMax ? null : toExportText(file.body);
      if (text === null) continue;
      bodies.push(text);
      compares.push(when.changed(file.path, '=', file.revision));
    }
    return bodies.length === names.length ? { bodies, compares } : null;
  }
}
