import { checkEtcdRevision, scanEtcdHash } from '../../../../core/tree/index.ts';
import { type Init, methods, type ResponseOf } from '../../../../protocol/etcd/index.ts';
import type { EtcdCall } from '../call.ts';
import type { ServiceContext } from '../context.ts';
import { type ServiceFactory, unary } from '../handler.ts';
import { requireOperator } from './operator-call.ts';

/** Maintenance.Hash and HashKV. They read this node's own state, and need no leader. */
export const hashService: ServiceFactory = (context) => [
  unary(methods.hash, (call) => sendHash(context, call, 0)),
  unary(methods.hashKv, (call, { revision }) => sendHash(context, call, revision)),
];

function sendHash(
  context: ServiceContext,
  call: EtcdCall<Init<ResponseOf<'hashKv'>>>,
  revision: number,
): void {
  const etcd = context.etcdState();
  const hashRevision = revision > 0 ? revision : etcd.revision;
  const action = `hash the keys at revision ${hashRevision}`;
  if (!requireOperator(call, action)) return;
  const reason = checkEtcdRevision(etcd, revision);
  call.client.audit(action, reason ?? undefined);
  if (reason !== null) return call.reject(reason);
  const header = context.header(etcd.revision);
  // etcd reports -1 before the first compaction.
  const compactRevision = etcd.compactRevision || -1;
  call.runScanInSlices(scanEtcdHash(etcd, revision), (hash) =>
    call.respond({ header, hash, compactRevision, hashRevision }),
  );
}
