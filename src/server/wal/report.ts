// Logs the findings of recovery.
import type { Logger } from '../../io/interfaces/index.ts';
import type { ExaminedDataDir } from './examine.ts';
import { names } from './layout.ts';

export function logRecoveryFindings(logger: Logger, { image, suspect }: ExaminedDataDir): void {
  const { dirtyTo, last, mark, covered, damage } = image;
  for (const { resumedAt, ...location } of covered) {
    const fields = { ...location, ...(resumedAt !== null && { goodFrom: resumedAt }) };
    logger.error(fields, 'log is damaged in a range covered by a snapshot: nothing is lost');
  }
  const isLost = image.suspect !== null && suspect !== null;
  if (isLost && damage !== null) {
    const fields = { ...damage, copies: names.damaged };
    logger.error(fields, 'log is damaged: durable entries cannot be read');
  } else if (damage !== null) {
    logger.error(
      { ...damage, copies: names.damaged },
      'log is damaged, but its end is known from other records',
    );
  } else if (dirtyTo > mark.offset) {
    const fields = { file: last.path, offset: mark.offset, bytes: dirtyTo - mark.offset };
    logger.info(fields, 'torn end of the log was truncated');
  }
  if (suspect === null) return;
  const fields = { suspectIndex: suspect.index, suspectTerm: suspect.term };
  logger.error(fields, 'node is suspect until its log catches up to the lost entries');
}
