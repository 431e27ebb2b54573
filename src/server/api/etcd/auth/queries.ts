import {
  type EtcdAuth,
  type EtcdPermission,
  type EtcdUser,
  rootName,
} from '../../../../core/tree/index.ts';
import {
  type AuthenticateRequest,
  type AuthenticateResponse,
  etcdErrors,
  type Init,
  methods,
} from '../../../../protocol/etcd/index.ts';
import { etcdClientProgram, toCallRejection } from '../authenticator.ts';
import type { EtcdCall } from '../call.ts';
import type { ServiceContext } from '../context.ts';
import { type ServiceFactory, unary } from '../handler.ts';

/** etcd reports this for the role `root`, whatever has been granted to it. */
const rootPermissions: readonly EtcdPermission[] = [
  { permType: 'READWRITE', key: '', rangeEnd: '\0' },
];

/** The calls of the Auth service that change nothing. */
export const authQueryService: ServiceFactory = (context) => {
  /** Operators may read everything, and a user what `isOwn` accepts. */
  const read = (
    call: EtcdCall<never>,
    respond: (auth: EtcdAuth) => void,
    isOwn?: (user: EtcdUser) => boolean,
  ): void =>
    call.afterReadBarrier(() => {
      const user = call.client.scope?.userAccess?.user;
      if (call.client.getRefusal('operate') !== null && !(user && isOwn?.(user)))
        return call.fail(call.permissionError);
      respond(context.etcdState().auth);
    });
  return [
    // The barrier makes a password usable on every node as soon as it has been set.
    unary(
      methods.authenticate,
      (call, request) => call.afterReadBarrier(() => logIn(context, call, request)),
      { isPublic: true },
    ),
    unary(
      methods.authStatus,
      (call) =>
        call.afterReadBarrier(() => {
          const authRevision = context.etcdState().auth.revision;
          call.respond({
            header: context.header(),
            enabled: context.server.requiresSecret,
            authRevision,
          });
        }),
      { isPublic: true },
    ),
    unary(methods.userList, (call) =>
      read(call, ({ users }) =>
        call.respond({ header: context.header(), users: Array.from(users, ({ name }) => name) }),
      ),
    ),
    unary(methods.roleList, (call) =>
      read(call, ({ roles }) =>
        call.respond({ header: context.header(), roles: Array.from(roles, ({ name }) => name) }),
      ),
    ),
    unary(methods.userGet, (call, { name }) => {
      const respond = ({ users }: EtcdAuth): void => {
        const user = users.get(name);
        if (user === undefined) call.fail(etcdErrors.userNotFound);
        else call.respond({ header: context.header(), roles: user.roles });
      };
      read(call, respond, (user) => user.name === name);
    }),
    unary(methods.roleGet, (call, { role: name }) => {
      const respond = ({ roles }: EtcdAuth): void => {
        const role = roles.get(name);
        if (role === undefined) return call.fail(etcdErrors.roleNotFound);
        const perm = name === rootName ? rootPermissions : role.permissions;
        call.respond({ header: context.header(), perm });
      };
      read(call, respond, (user) => user.roles.includes(name));
    }),
  ];
};

function logIn(
  context: ServiceContext,
  call: EtcdCall<Init<AuthenticateResponse>>,
  request: AuthenticateRequest,
): void {
  const { server, clock } = context;
  if (!server.requiresSecret) return call.fail(etcdErrors.authNotEnabled);
  const { name, password } = request;
  const result = server.credentialVerifier.login(
    name,
    password,
    call.client.author.address,
    etcdClientProgram,
  );
  if (result.kind === 'pending')
    return call.onEnd(result.wait(() => call.runGuarded(() => logIn(context, call, request))));
  if (result.kind === 'accepted') {
    const refusal = call.recordLogin(result.token);
    if (refusal !== null) return call.fail(refusal);
    return call.respond({ header: context.header(), token: result.token });
  }
  const hasNoPassword = context.etcdState().auth.users.get(name)?.passwordHash === null;
  const { error, delayMs } = toCallRejection(
    result,
    hasNoPassword ? etcdErrors.noPasswordUser : etcdErrors.authFailed,
  );
  if (delayMs === 0) call.fail(error);
  else clock.after(delayMs, () => call.runGuarded(() => call.fail(error)));
}
