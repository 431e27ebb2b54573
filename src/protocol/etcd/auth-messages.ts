// The messages that manage users and roles.
import { type EtcdPermission, permissionTypes } from '../../core/tree/index.ts';
import { header } from './messages.ts';
import { message } from './schema.ts';
import type { HeaderResponse } from './types.ts';

const repeated = true;

type UserRequest = { readonly name: string };
type RoleRequest = { readonly role: string };
export type UserOptions = { readonly noPassword: boolean };
/** `hashedPassword` is a bcrypt hash in base64. */
type PasswordRequest = UserRequest & { readonly password: string; readonly hashedPassword: string };

export const permission = message<EtcdPermission>('Permission', {
  permType: [1, permissionTypes, { name: 'permType' }],
  key: [2, 'key'],
  rangeEnd: [3, 'key'],
});

export const userOptions = message<UserOptions>('UserAddOptions', { noPassword: [1, 'bool'] });

export const nameRequest = message<UserRequest>('AuthNameRequest', { name: [1, 'string'] });

export const roleRequest = message<RoleRequest>('AuthRoleRequest', { role: [1, 'string'] });

export const userAddRequest = message<PasswordRequest & { readonly options: UserOptions | null }>(
  'AuthUserAddRequest',
  {
    name: [1, 'string'],
    password: [2, 'string'],
    options: [3, userOptions],
    hashedPassword: [4, 'string', { name: 'hashedPassword' }],
  },
);

export const changePasswordRequest = message<PasswordRequest>('AuthUserChangePasswordRequest', {
  name: [1, 'string'],
  password: [2, 'string'],
  hashedPassword: [3, 'string', { name: 'hashedPassword' }],
});

export const grantRoleRequest = message<RoleRequest & { readonly user: string }>(
  'AuthUserGrantRoleRequest',
  {
    user: [1, 'string'],
    role: [2, 'string'],
  },
);

export const revokeRoleRequest = message<UserRequest & RoleRequest>('AuthUserRevokeRoleRequest', {
  name: [1, 'string'],
  role: [2, 'string'],
});

export const grantPermissionRequest = message<{
  readonly name: string;
  readonly perm: EtcdPermission | null;
}>('AuthRoleGrantPermissionRequest', {
  name: [1, 'string'],
  perm: [2, permission],
});

export const revokePermissionRequest = message<RoleRequest & Omit<EtcdPermission, 'permType'>>(
  'AuthRoleRevokePermissionRequest',
  {
    role: [1, 'string'],
    key: [2, 'key'],
    rangeEnd: [3, 'key'],
  },
);

export const usersResponse = message<HeaderResponse & { readonly users: readonly string[] }>(
  'AuthUserListResponse',
  {
    header,
    users: [2, 'string', { repeated }],
  },
);

export const rolesResponse = message<HeaderResponse & { readonly roles: readonly string[] }>(
  'AuthRoleListResponse',
  {
    header,
    roles: [2, 'string', { repeated }],
  },
);

export const roleGetResponse = message<
  HeaderResponse & { readonly perm: readonly EtcdPermission[] }
>('AuthRoleGetResponse', {
  header,
  perm: [2, permission, { repeated }],
});
