// Benchmarks set, get and walk on a tree of 100,000 files.

import { benchFilePath } from '../../folder.mjs';
import { loadModule } from '../../load-module.mjs';
import { envelopeOf } from '../entries.mjs';

const { apply, emptyTree, fileAt, walk } = await loadModule('core/tree');
const { compileGlob } = await loadModule('core/paths');

const files = 100_000;
/** A prime stride through the files, because neighbouring files would hit the CPU cache. */
const step = 7919;
const batchSize = 64;

export function trees(measure) {
  const paths = Array.from({ length: files }, (_, n) => benchFilePath(n));
  const body = new Uint8Array(100);
  let state = emptyTree();
  const set = (n) => {
    const index = state.appliedIndex + 1;
    const command = { kind: 'set', path: paths[n], body, guard: -1 };
    const change = { kind: 'command', envelope: envelopeOf(index, command) };
    state = apply(state, { index, term: 1, time: 0, body: change }).state;
  };
  for (let n = 0; n < files; n++) set(n);
  let at = 0;
  const next = () => {
    at = (at + step) % files;
    return at;
  };
  measure('treeSet', batchSize, () => {
    for (let i = 0; i < batchSize; i++) set(next());
    return state;
  });
  measure('treeGet', batchSize, () => {
    let found = null;
    for (let i = 0; i < batchSize; i++) found = fileAt(state, paths[next()]);
    return found;
  });
  const glob = compileGlob('/bench/group-0042/**');
  measure('treeWalk', 1000, () => {
    let count = 0;
    for (const _ of walk(state, glob)) count++;
    return count;
  });
}
