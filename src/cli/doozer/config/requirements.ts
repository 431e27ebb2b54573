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
  const count = programs.filter(({ verdict }) => verdict !== 'silent').length;
  const min = getProgramsMin(context);
  return count < min
    ? `${formatCount(count, 'program')} responded, but --min-programs is ${min}`
    : null;
}
