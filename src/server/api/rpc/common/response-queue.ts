import { limits } from '../../../../base/index.ts';

/** The shared limit on response bytes that clients have not read yet. */
export class UnsentBudget {
  readonly bytesMax: number;
  usedBytes = 0;

  constructor(bytesMax: number = limits.unsentTotalBytesMax) {
    this.bytesMax = bytesMax;
  }
}
