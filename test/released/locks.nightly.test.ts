import { releases } from '../../firedrills/support/released.ts';
import { describeSharedLocks } from './shared-locks.ts';

describeSharedLocks(releases.slice(0, -1));
