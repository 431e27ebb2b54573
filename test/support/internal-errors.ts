import { InternalErrors } from '../../src/base/index.ts';
import { silentLogger } from '../server/support/silent.ts';

/** Contains nothing, so an unexpected exception fails the test. */
export const strictErrors = new InternalErrors({
  clock: { now: () => 0 },
  logger: silentLogger,
  rethrows: true,
});
