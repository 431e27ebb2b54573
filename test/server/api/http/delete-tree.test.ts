import { describe, expect, test } from 'vitest';
import { ClusterError } from '../../../../src/base/index.ts';
import { ServedNode } from '../listeners/support/served.ts';
import { accessFile } from '../rpc/support/accounts.ts';
import { sendRequest } from './support/request.ts';

async function open(paths: readonly string[], secrets = { rw: '', ro: '' }) {
  const served = await ServedNode.open({ secrets });
  served.node.found();
  for (const path of paths) served.node.set(path, '');
  const left = () =>
    [...served.node.state.files.entries()].map(([at]) => at).filter((at) => !/^\/ctl/.test(at));
  const remove = (target: string, headers = {}) =>
    sendRequest(served, `DELETE /v1/tree${target}`, { headers });
  return { node: served.node, left, remove };
}

const many = Array.from({ length: 1100 }, (_, i) => `/a/${10_000 + i}`);

describe('a recursive DELETE', () => {
  test('deletes a directory, a file or nothing', async () => {
    const { left, node, remove } = await open([...many, '/ab', '/b']);
    const expected = { path: '/a', revision: 2202, deleted: 1100, kept: 0 };
    expect((await remove('/a?recursive')).json).toEqual(expected);
    expect((await remove('/a?recursive')).json).toEqual({ ...expected, deleted: 0 });
    expect((await remove('/b?recursive')).json).toMatchObject({ deleted: 1 });
    expect(left()).toEqual(['/ab']);
    expect(node.state.files.has('/ctl/err' as never)).toBe(false);
  });

  test('deletes nothing if a file is newer than the guard', async () => {
    const { left, remove } = await open(many);
    const conflict = { status: 412, code: 'ERR_REV_MISMATCH', effect: 'none', deleted: 0 };
    expect((await remove('/a?recursive&guard=1099')).json).toMatchObject(conflict);
    expect(left()).toEqual(many);
    expect((await remove('/?recursive&guard=1100')).json).toMatchObject({ deleted: 1100 });
  });

  test('reports how many files were deleted before an error', async () => {
    const { left, node, remove } = await open(many);
    const propose = node.propose.bind(node);
    node.propose = (...args) => {
      if (left().length < many.length) node.failsWith = new ClusterError('ERR_NO_LEADER', 'none');
      propose(...args);
    };
    const { json } = await remove('/a?recursive');
    const deleted = many.length - left().length;
    expect(deleted).toBeGreaterThan(0);
    expect(json).toMatchObject({ status: 504, code: 'ERR_NO_LEADER', effect: 'unknown', deleted });
  });
});

test.each([
  ['/a?guard=5', {}],
  ['/a?recursive&guard=x', {}],
  ['/a?recursive', { 'if-match': '"1"' }],
  ['/a//?recursive', {}],
  ['/?recursive', {}],
  ['?recursive', {}],
  ['//?recursive', {}],
  ['/ctl?recursive', {}],
  ['/ctl/x?recursive', {}],
  ['/*?recursive', {}],
])('rejects %s %o', async (target, headers) => {
  const { node, remove } = await open(['/a/b', '/ctl/x']);
  expect((await remove(target, headers)).status).toBe(400);
  expect(node.state.revision).toBe(2);
});

const files = ['/a/1/x', '/a/1/y', '/ab/1', '/service/web/1', '/service/web/1.weight'];

test.each([
  [[], ['/a/**'], '/a', 200, ['/a/1/x', '/a/1/y']],
  [[], ['/a/**'], '/ab', 403, []],
  [[], ['/a/**'], '/', 200, ['/a/1/x', '/a/1/y']],
  [['/**'], ['/a/**'], '/', 403, []],
  [[], ['/a/*/x'], '/a', 200, ['/a/1/x']],
  [['/a/**'], ['/a/*/x'], '/a', 403, []],
  [[], ['/service/web/**'], '/service/web', 403, []],
  [[], ['/service/**'], '/service/web', 200, files.slice(3)],
  [[], ['/**'], '/', 200, files],
])('with read %j and write %j, deleting %s gives %i', async (read, write, path, status, gone) => {
  const { left, node, remove } = await open(files, { rw: 'rw-secret', ro: 'ro-secret' });
  node.set('/ctl/access/app', accessFile({ read, write }, 'app.x'));
  const response = await remove(`${path}?recursive&guard=99`, { authorization: 'Bearer app.x' });
  expect(response.status).toBe(status);
  expect(left()).toEqual(files.filter((at) => !gone.includes(at)));
  expect(node.state.files.has('/ctl/access/app' as never)).toBe(true);
});
