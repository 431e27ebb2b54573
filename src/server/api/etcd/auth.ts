import { etcdErrors, methods } from '../../../protocol/etcd/index.ts';
import { etcdClientProgram, toCallRejection } from './authenticator.ts';
import { type ServiceFactory, unary } from './handler.ts';

/** The Auth service. Users and roles are managed with `doozer access`. */
export const authService: ServiceFactory = (context) => {
  const { server, clock } = context;
  return [
    unary(
      methods.authenticate,
      (call, { name, password }) =>
        // The barrier makes a secret usable on every node as soon as it has been created.
        call.afterReadBarrier(() => {
          if (!server.requiresSecret) return call.fail(etcdErrors.authNotEnabled);
          const { address } = call.client.author;
          const result = server.credentialVerifier.login(
            name,
            password,
            address,
            etcdClientProgram,
          );
          if (result.kind === 'accepted') {
            return call.respond({ header: context.header(), token: result.token });
          }
          const { error, delayMs } = toCallRejection(result, etcdErrors.authFailed);
          if (delayMs === 0) call.fail(error);
          else clock.after(delayMs, () => call.runGuarded(() => call.fail(error)));
        }),
      { isPublic: true },
    ),
    unary(
      methods.authStatus,
      (call) =>
        call.respond({ header: context.header(), enabled: server.requiresSecret, authRevision: 1 }),
      { isPublic: true },
    ),
  ];
};
