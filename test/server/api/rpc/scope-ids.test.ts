import { expect, test } from 'vitest';
import { UserAccess } from '../../../../src/core/tree/auth/user-access.ts';
import { UserScope } from '../../../../src/server/api/rpc/auth/user-scope.ts';

const computeId = (...permissions) =>
  new UserScope(new UserAccess({ name: 'app', roles: ['app'] }, [{ permissions }])).id;

test("an etcd user's scope id depends on exactly the ranges that it may read", () => {
  const read = { permType: 'READ', key: '/a/1', rangeEnd: '/a/5' };
  expect(computeId({ ...read, rangeEnd: '/a/6' })).not.toBe(computeId(read));
  expect(computeId({ ...read, permType: 'READWRITE' })).toBe(computeId(read));
  expect(computeId(read, { permType: 'WRITE', key: '/b', rangeEnd: '' })).toBe(computeId(read));
});
