import { assert } from '../../../../base/index.ts';
import { etcdPathToKey } from '../../../../core/paths/index.ts';
import {
  importedLeaseOwner,
  type Lease,
  leaseKey,
  type Scan,
  type TreeState,
} from '../../../../core/tree/index.ts';
import { etcdErrors, type LeaseReference, methods } from '../../../../protocol/etcd/index.ts';
import type { Call } from '../call.ts';
import { proposeAction } from '../commands.ts';
import { type Service, stream, unary } from '../handler.ts';
import { KeepAliveBatcher } from './batcher.ts';
import { KeepAliveStream } from './keep-alive.ts';
import { confirmLeases, findLease, seesLease } from './lookup.ts';

/** The Lease service. */
export const leaseService: Service = (context) => {
  const renewals = new KeepAliveBatcher(context, true);
  const queries = new KeepAliveBatcher(context, false);
  return [
    unary(methods.leaseGrant, (call, { id, ttl }) =>
      proposeAction(context, call, { kind: 'grant', id, ttlSeconds: ttl }, (outcome, revision) => {
        assert(outcome.kind === 'granted', 'a grant has the outcome of a grant');
        call.respond({ header: context.header(revision), id: outcome.id, ttl: outcome.ttlSeconds });
      }),
    ),

    unary(methods.leaseRevoke, (call, { id }) => {
      const revoke = () =>
        proposeAction(context, call, { kind: 'revoke', id }, (_, revision) =>
          call.respond({ header: context.header(revision) }),
        );
      if (call.client.scope === null) return revoke();
      const refusal = call.client.getRefusal('write');
      if (refusal !== null) return call.fail(refusal);
      call.read(() => {
        const lease = findLease(context, call, id);
        if (lease === null) return call.fail(etcdErrors.leaseNotFound);
        if (lease.owner !== importedLeaseOwner) return revoke();
        call.scan(scanMayDelete(call, lease), (isAllowed) =>
          isAllowed ? revoke() : call.fail(call.denial),
        );
      });
    }),

    stream(methods.leaseKeepAlive, (call) => new KeepAliveStream(context, call, renewals)),

    unary(methods.leaseTimeToLive, (call, { id, keys: wantsKeys }) => {
      const refusal = call.client.getRefusal('read');
      if (refusal !== null) return call.fail(refusal);
      const query = () =>
        confirmLeases(context, call, queries, [id], ([live]) => {
          const header = context.header();
          // Look it up again, so that its keys are those of the header's revision.
          const lease = findLease(context, call, id);
          if (!live || lease === null) return call.respond({ header, id, ttl: -1 });
          const ttl = Math.floor(live.leftMs / 1000);
          const response = { header, id, ttl, grantedTtl: lease.lengthMs / 1000 };
          if (!wantsKeys) return call.respond(response);
          call.scan(scanKeys(call, lease), (keys) =>
            keys === null ? call.fail(call.denial) : call.respond({ ...response, keys }),
          );
        });
      if (wantsKeys) call.read(query);
      else query();
    }),

    unary(methods.leaseLeases, (call) => {
      const refusal = call.client.getRefusal('read');
      if (refusal !== null) return call.fail(refusal);
      call.read(() => {
        const header = context.header();
        call.scan(scanLeases(call, context.node.view()), (leases) =>
          call.respond({ header, leases }),
        );
      });
    }),
  ];
};

/** Returns the keys of a lease, or `null` if the client may not read one of them. */
function* scanKeys(call: Call<never>, { files }: Lease): Scan<string[] | null> {
  const keys: string[] = [];
  for (const [path] of files.entries()) {
    const key = etcdPathToKey(path);
    if (key !== null && !call.mayRead(key, '')) return null;
    if (key !== null) keys.push(key);
    yield 1;
  }
  return keys;
}

/** Returns true if the client may write all files of the lease. */
function* scanMayDelete({ client }: Call<never>, { files }: Lease): Scan<boolean> {
  for (const [path] of files.entries()) {
    if (client.scope?.checkCommand({ kind: 'delete', path, guard: -1 })) return false;
    yield 1;
  }
  return true;
}

function* scanLeases(call: Call<never>, { etcd, leases }: TreeState): Scan<LeaseReference[]> {
  const visible: LeaseReference[] = [];
  for (const link of etcd?.leases ?? []) {
    const lease = leases.get(leaseKey(link.lease));
    if (lease !== undefined && seesLease(call, lease)) visible.push(link);
    yield 1;
  }
  return visible;
}
