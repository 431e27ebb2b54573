import {
  failuresDirectoryName,
  namedQueuePrefix,
  shareDirectoryName,
  toCheckpointsName,
  workersDirectoryName,
} from '../../../core/locks/index.ts';
import { childPath } from '../../locks/index.ts';
import type { Job } from './types.ts';

export const toSharePath = ({ path }: Job, name: string): string =>
  childPath(path, `${shareDirectoryName}/${name}`);

export const toWorkersDirectory = (job: Job): string => toSharePath(job, workersDirectoryName);

export const toPlanPath = (job: Job): string => `${toWorkersDirectory(job)}/plan`;

/** The name must not end with a digit, like a worker's entry. */
export const toAdditionPath = (job: Job, index: number): string =>
  `${toPlanPath(job)}-${index}.added`;

export const toQueueDirectory = (job: Job, shardName: string): string =>
  toSharePath(job, job.each === null ? shardName : namedQueuePrefix + shardName);

export const toCheckpointsDirectory = ({ path }: Job, generation: number): string =>
  childPath(path, toCheckpointsName(generation));

export const toFailuresDirectory = ({ path }: Job): string =>
  childPath(path, failuresDirectoryName);
