import type { DoubtCase } from './harness.ts';

export const fileCases: DoubtCase[] = [];
