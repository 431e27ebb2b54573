import { client } from './client.mjs';
import { etcd } from './etcd.mjs';
import { images } from './images.mjs';
import { life } from './life.mjs';
import { node } from './node.mjs';
import { raft } from './raft.mjs';
import { recipes } from './recipes.mjs';
import { sessions } from './sessions.mjs';
import { slowLinks } from './slow-links.mjs';
import { supervisor } from './supervisor.mjs';
import { tree } from './tree.mjs';
import { values } from './values.mjs';
import { wal } from './wal.mjs';
import { watch } from './watch.mjs';

/**
 * Known bugs that can be injected into the source. docs/internals/simulator.md describes their fields.
 */
export const mutants = [
  ...raft,
  ...node,
  ...watch,
  ...client,
  ...tree,
  ...life,
  ...images,
  ...wal,
  ...values,
  ...sessions,
  ...recipes,
  ...slowLinks,
  ...etcd,
  ...supervisor,
];
