import { decodeUtf8, encodeBase32, limits, noBytes, utf8 } from '../../../../base/index.ts';
import { type AuthChange, isStorableAuthName } from '../../../../core/tree/index.ts';
import {
  decodeBase64,
  type EtcdError,
  etcdErrors,
  grpcCodes,
  type HeaderResponse,
  type Init,
  methods,
  type RequestOf,
} from '../../../../protocol/etcd/index.ts';
import { isUsablePasswordHash } from '../../../../protocol/index.ts';
import type { EtcdCall } from '../call.ts';
import type { ServiceContext } from '../context.ts';
import { type ServiceFactory, unary } from '../handler.ts';

type ChangeCall = EtcdCall<Init<HeaderResponse>>;

const passwordTooLongError: EtcdError = {
  code: grpcCodes.invalidArgument,
  message: `etcdserver: a password may have ${limits.passwordBytesMax} bytes`,
};

const invalidHashError: EtcdError = {
  code: grpcCodes.invalidArgument,
  message: `etcdserver: hashedPassword must be a bcrypt hash in base64, with a cost of at most ${limits.bcryptCostMax}`,
};

/** The calls of the Auth service that change users and roles, or enable authentication. */
export const authChangeService: ServiceFactory = (context) => {
  const change = (call: ChangeCall, it: AuthChange): void => proposeChange(context, call, it);
  return [
    unary(methods.authEnable, (call) =>
      change(call, {
        kind: 'enable',
        tokenKey: encodeBase32(context.server.environment.random.bytes(30)),
      }),
    ),
    unary(methods.authDisable, (call) => change(call, { kind: 'disable' })),
    unary(methods.userAdd, (call, request) => {
      const add = (passwordHash: string | null) =>
        change(call, { kind: 'addUser', user: request.name, passwordHash });
      if (request.options?.noPassword) add(null);
      else hashPassword(context, call, request, add);
    }),
    unary(methods.userChangePassword, (call, request) => {
      const set = (passwordHash: string) =>
        change(call, { kind: 'setPassword', user: request.name, passwordHash });
      // As in etcd, no password matches afterwards.
      if (request.password === '' && request.hashedPassword === '') set('');
      else hashPassword(context, call, request, set);
    }),
    unary(methods.userDelete, (call, { name }) => change(call, { kind: 'deleteUser', user: name })),
    unary(methods.userGrantRole, (call, { user, role }) =>
      change(call, { kind: 'grantRole', user, role }),
    ),
    unary(methods.userRevokeRole, (call, { name, role }) =>
      change(call, { kind: 'revokeRole', user: name, role }),
    ),
    unary(methods.roleAdd, (call, { name }) => change(call, { kind: 'addRole', role: name })),
    unary(methods.roleDelete, (call, { role }) => change(call, { kind: 'deleteRole', role })),
    unary(methods.roleGrantPermission, (call, { name, perm }) => {
      if (perm === null) call.fail(etcdErrors.permissionNotGiven);
      else change(call, { kind: 'grantPermission', role: name, ...perm });
    }),
    unary(methods.roleRevokePermission, (call, request) =>
      change(call, { kind: 'revokePermission', ...request }),
    ),
  ];
};

function proposeChange(context: ServiceContext, call: ChangeCall, change: AuthChange): void {
  if (
    ('user' in change && !isStorableAuthName(change.user)) ||
    ('role' in change && !isStorableAuthName(change.role))
  )
    return call.reject('invalidAuthName');
  if ('key' in change && Math.max(change.key.length, change.rangeEnd.length) > limits.pathBytesMax)
    return call.reject('keyTooLong');
  const action = { kind: 'auth', change } as const;
  const obstacle = context.server.checkAuthCanBeEnabled({ kind: 'etcd', action });
  if (obstacle !== null)
    return call.fail({ code: grpcCodes.failedPrecondition, message: obstacle.message });
  call.propose(action, (_, revision) => call.respond({ header: context.header(revision) }));
}

function hashPassword(
  { server }: ServiceContext,
  call: ChangeCall,
  { password, hashedPassword }: RequestOf<'userChangePassword'>,
  then: (hash: string) => void,
): void {
  if (hashedPassword !== '') {
    const hash = decodeUtf8(decodeBase64(hashedPassword) ?? noBytes);
    return isUsablePasswordHash(hash) ? then(hash) : call.fail(invalidHashError);
  }
  if (utf8(password).length > limits.passwordBytesMax) return call.fail(passwordTooLongError);
  call.afterReadBarrier(() => {
    if (call.client.getRefusal('operate') !== null) return call.fail(call.permissionError);
    const cancel = server.credentialVerifier.users.passwords.hash(
      password,
      call.client.author.address,
      (hash) => call.runGuarded(() => (typeof hash === 'string' ? then(hash) : call.fail(hash))),
    );
    call.onEnd(cancel);
  });
}
