// The process that copies beside a node of `startNode`, as `doozerd copier` does beside its own.
import { runCopier } from '../daemon/index.ts';

runCopier();
