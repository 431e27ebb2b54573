import { formatCount, limits } from '../../../base/index.ts';
import type { ConfigSurvey } from '../../../protocol/native/index.ts';
import { parseOptionalDuration } from '../../kit/arguments/durations.ts';
import type { ConfigContext } from './options.ts';

export const getWaitMs = ({ options }: ConfigContext): number =>
  Math.ceil(
    parseOptionalDuration(options.wait, '--wait', { minMs: 1, maxMs: limits.configSurveyMsMax }) ??
      limits.configSurveyMs,
  );

export const getProgramsMin = ({ options }: ConfigContext): number => options.minPrograms ?? 0;

/** Returns why a survey does not satisfy --min-programs, or `null`. */
export function findShortage(context: ConfigContext, { programs }: ConfigSurvey): string | null {
  // A call of `configs` has a further entry for each document that it rejects.
  const responded = programs.filter(({ verdict }) => verdict !== 'silent');
  const count = new Set(responded.map(({ address, id }) => `${id} ${address}`)).size;
  const min = getProgramsMin(context);
  return count < min
    ? `${formatCount(count, 'program')} responded, but --min-programs is ${min}`
    : null;
}
