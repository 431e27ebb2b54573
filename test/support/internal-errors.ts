import { InternalErrors } from '../../src/base/index.ts';
import { silentLogger } from '../server/api/rpc/support/silent.ts';

/** Rethrows unexpected exceptions instead of containing them, so that they fail the test. */
export const strictErrors = new InternalErrors({
  clock: { now: () => 0 },
  logger: silentLogger,
  shouldRethrow: true,
});
