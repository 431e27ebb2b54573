import type { DoubtCase } from './harness.ts';

export const configCases: DoubtCase[] = [];
