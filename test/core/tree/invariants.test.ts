import { describe, expect, test } from 'vitest';
import { checkTree, checkTreeStep } from '../../../sim/checkers/tree/invariants.ts';
import { leaseId, must, noBytes, revision, utf8 } from '../../../src/base/index.ts';
import { path } from '../../../src/core/paths/index.ts';
import { FileMap, type TreeState } from '../../../src/core/tree/index.ts';
import { DigestSum, zeroDigest } from '../../../src/core/tree/snapshot/digest.ts';
import { Driver, idOf } from './driver.ts';

function validState(): TreeState {
  const driver = new Driver();
  driver.members({ voters: 'AB' });
  driver.found({ '/ctl/cal/0': idOf('A'), '/ctl/cal/1': idOf('B') });
  driver.set('/a/b');
  return driver.state;
}

const state = validState();
const file = must(state.files.get(path('/a/b')), 'a file');

describe('checkTree() detects violations', () => {
  const table: readonly [claim: RegExp, broken: () => TreeState][] = [
    [/T1: a file cannot be newer/, () => ({ ...state, revision: revision(2) })],
    [/T1: the last event/, () => ({ ...state, revision: revision(9) })],
    [/T1: a file cannot change before/, () => changed({ created: revision(4) })],
    [/T1: the created revision/, () => changed({ created: revision(0) })],
    [/T2: the files digest/, () => changed({ body: noBytes })],
    [/T2: the files digest/, () => ({ ...state, filesDigest: { ...state.filesDigest, a: 1 } })],
    [/T3: a directory's count/, () => counted('/a', 2)],
    [/T3: only the root/, () => counted('/empty', 0)],
    [/T3: a path cannot be both/, () => counted('/a/b', 1)],
    [
      /T3: only the root/,
      () => ({ ...state, directories: state.directories.withoutFile(path('/a/b')) }),
    ],
    [/T4: the lease/, () => changed({ lease: leaseId(5) })],
    [/fileBytes/, () => ({ ...state, fileBytes: 0 })],
    [/leaseBytes/, () => ({ ...state, leaseBytes: 1 })],
    [/T7: a slot must be empty/, () => withBody('/ctl/cal/1', 'not-a-member')],
    [/T7: a slot must contain/, () => withBody('/ctl/cal/1', idOf('Z'))],
    [/T7: a member cannot occupy/, () => withBody('/ctl/cal/1', idOf('A'))],
  ];
  const changed = (change: object): TreeState => ({
    ...state,
    files: new FileMap(
      state.files.native.with(path('/a/b'), { ...file, body: file.body, ...change }),
    ),
  });
  const counted = (at: string, count: number): TreeState => ({
    ...state,
    directories: state.directories.withChildCount(path(at), count),
  });
  const withBody = (at: string, body: string): TreeState => {
    const old = must(state.files.get(path(at)), 'a file');
    return {
      ...state,
      files: new FileMap(state.files.native.with(path(at), { ...old, body: utf8(body) })),
    };
  };

  test('accepts a valid state', () => {
    expect(() => checkTree(state)).not.toThrow();
  });
  for (const [claim, broken] of table) {
    test(String(claim), () => {
      expect(() => checkTree(withDigest(broken(), claim))).toThrow(claim);
    });
  }

  /**
   * Recomputes the digest for slot violations, which would otherwise fail the digest check first.
   */
  function withDigest(broken: TreeState, claim: RegExp): TreeState {
    if (!String(claim).includes('T7')) return broken;
    const sum = new DigestSum(zeroDigest);
    for (const [at, one] of broken.files.entries()) sum.addFile(at, one);
    return { ...broken, filesDigest: sum.sum };
  }
});

describe('checkTreeStep() detects violations', () => {
  const table: readonly [claim: RegExp, change: object][] = [
    [/T1/, { revision: revision(2) }],
    [/T5/, { clusterTime: -1 }],
    [/R1/, { appliedIndex: 0 }],
    [/R2/, { appliedTerm: 0 }],
    [/keep its lineage/, { lineage: null }],
  ];
  for (const [claim, change] of table) {
    test(String(claim), () => {
      expect(() => checkTreeStep(state, { ...state, ...change })).toThrow(claim);
    });
  }
});
