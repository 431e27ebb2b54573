import type { EpochPlan } from '../../server/daemon/index.ts';

export const describeLostValue = ({ path, isDeleted }: EpochPlan['lostValues'][number]): string =>
  `the log reads a lost value of ${path}${isDeleted ? ', which the new epoch deletes' : ''}; if a transaction compared it with < or >, that and later conditional writes may have another outcome`;
