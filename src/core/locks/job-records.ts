// Recognises the files in which a job records its progress.
import { isInEtcd } from '../paths/index.ts';
import { processesDirectoryName } from './processes.ts';
import { onceFileName, scheduleFileName } from './schedule.ts';
import { failuresDirectoryName, layoutFileName, shareDirectoryName } from './share.ts';

export type JobRecordPlacement = {
  /** The job's directory, with a final slash. */
  readonly jobPrefix: string;
  /** A `checkpoint` has an ordinary name, so it is a job's only if the directory also has a layout. */
  readonly kind: 'checkpoint' | 'failures' | 'other';
};

const fileNames = [onceFileName, scheduleFileName, layoutFileName];

/** Returns the job that would have a record at `path`, or `null` if no record has such a path. */
export function locateJobRecord(path: string): JobRecordPlacement | null {
  if (isInEtcd(path)) return null;
  const shareAt = path.indexOf(`/${shareDirectoryName}/`);
  if (shareAt !== -1) return { jobPrefix: path.slice(0, shareAt + 1), kind: 'other' };
  const nameAt = path.lastIndexOf('/') + 1;
  if (fileNames.includes(path.slice(nameAt)))
    return { jobPrefix: path.slice(0, nameAt), kind: 'other' };
  const jobPrefix = path.slice(0, path.lastIndexOf('/', nameAt - 2) + 1);
  const directory = path.slice(jobPrefix.length, nameAt - 1);
  if (directory === processesDirectoryName) return { jobPrefix, kind: 'other' };
  if (directory === failuresDirectoryName) return { jobPrefix, kind: 'failures' };
  return /^checkpoints(-\d+)?$/.test(directory) ? { jobPrefix, kind: 'checkpoint' } : null;
}
