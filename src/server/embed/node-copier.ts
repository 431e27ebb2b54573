// The backup process of a node started with `startNode`, equivalent to `doozerd copier`.
import { runCopier } from '../daemon/index.ts';

runCopier();
