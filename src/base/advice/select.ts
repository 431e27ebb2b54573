import { doozerEtcdAdvice } from './doozer-etcd.ts';
import { doozerdAdvice } from './doozerd.ts';
import type { Advice } from './types.ts';

/** Returns the advice for the operator of `program`. */
export const getAdvice = (program: string | null | undefined): Advice =>
  program === 'doozer-etcd' ? doozerEtcdAdvice : doozerdAdvice;
