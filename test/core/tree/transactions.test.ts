import { expect, test } from 'vitest';
import { decodeUtf8, revision, utf8 } from '../../../src/base/index.ts';
import { path } from '../../../src/core/paths/index.ts';
import { type Command, fileAt, newestVersion } from '../../../src/core/tree/index.ts';
import { Driver } from './driver.ts';

type Transaction = Extract<Command, { kind: 'transaction' }>;

function bootstrapped(): Driver {
  const driver = new Driver();
  driver.found({}, {}, newestVersion);
  return driver;
}

const transact = (driver: Driver, parts: Partial<Transaction>) =>
  driver.command({ kind: 'transaction', compares: [], ifTrue: [], ifFalse: [], ...parts }).reply;

const set = (at: string, body: string, guard = -1) =>
  ({ kind: 'set', path: path(at), body: utf8(body), guard }) as const;

test('a rejected write rolls back the earlier writes of its transaction', () => {
  const driver = bootstrapped();
  driver.set('/taken');
  const reply = transact(driver, { ifTrue: [set('/a', 'x'), set('/taken', 'y', 0)] });
  expect(reply).toMatchObject({ kind: 'refused', code: 'ERR_REV_MISMATCH' });
  expect(fileAt(driver.state, path('/a'))).toBeNull();
});

test('the comparisons see the state before the transaction, and only the chosen branch runs', () => {
  const driver = bootstrapped();
  const increment: Partial<Transaction> = {
    compares: [{ kind: 'exists', path: path('/n'), exists: false }],
    ifTrue: [{ kind: 'count', path: path('/n'), delta: 1, guard: -1 }],
  };
  expect(transact(driver, increment)).toMatchObject({ succeeded: true, results: [{ value: 1 }] });
  expect(transact(driver, increment)).toMatchObject({ succeeded: false, results: [] });
  expect(fileAt(driver.state, path('/n'))?.body).toEqual(utf8('1'));
});

test('a read sees the earlier writes of its transaction, but not the later ones', () => {
  const driver = bootstrapped();
  driver.set('/a', 'old');
  const get = { kind: 'get', path: path('/a') } as const;
  const { results } = transact(driver, { ifTrue: [get, set('/a', 'new'), get] });
  expect(results.flatMap(({ file }) => (file ? decodeUtf8(file.body) : []))).toEqual([
    'old',
    'new',
  ]);
});

test('a rewrite changes the changed revision that a comparison sees, but not the created one', () => {
  const driver = bootstrapped();
  const created = driver.set('/a').state.revision;
  driver.set('/a', 'again');
  const compare = (kind: 'created' | 'changed', to: number) =>
    transact(driver, {
      compares: [{ kind, path: path('/a'), relation: 'equal', revision: revision(to) }],
    });
  expect(compare('created', created)).toMatchObject({ succeeded: true });
  expect(compare('changed', created)).toMatchObject({ succeeded: false });
  expect(compare('changed', created + 1)).toMatchObject({ succeeded: true });
});
