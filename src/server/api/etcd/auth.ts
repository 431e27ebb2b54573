import { etcdErrors, methods } from '../../../protocol/etcd/index.ts';
import { etcdProgram, toRejection } from './credentials.ts';
import { type Service, unary } from './handler.ts';

/** The Auth service. Users and roles are managed with `doozer access`. */
export const authService: Service = (context) => {
  const { server, clock } = context;
  return [
    unary(
      methods.authenticate,
      (call, { name, password }) =>
        // The barrier makes a secret usable on every node as soon as it has been created.
        call.afterReadBarrier(() => {
          if (!server.guarded) return call.fail(etcdErrors.authNotEnabled);
          const { address } = call.client.author;
          const result = server.credentials.login(name, password, address, etcdProgram);
          if (result.kind === 'right') {
            return call.respond({ header: context.header(), token: result.token });
          }
          const { error, afterMs } = toRejection(result, etcdErrors.authFailed);
          if (afterMs === 0) call.fail(error);
          else clock.after(afterMs, () => call.runGuarded(() => call.fail(error)));
        }),
      { isPublic: true },
    ),
    unary(
      methods.authStatus,
      (call) =>
        call.respond({ header: context.header(), enabled: server.guarded, authRevision: 1 }),
      { isPublic: true },
    ),
  ];
};
