import { expect, test } from 'vitest';
import { ClusterError } from '../../../../../src/base/index.ts';
import { grpcCodes, methods } from '../../../../../src/protocol/etcd/index.ts';
import { toEtcdError } from '../../../../../src/server/api/etcd/errors.ts';
import { GrpcMessageStream } from '../../../../../src/server/api/etcd/grpc/message-stream.ts';

test.each([
  ['ERR_COMPACTED', 'within', 'refused'],
  ['ERR_COMPACTED', 'after', grpcCodes.unavailable],
  ['ERR_OUTCOME_UNKNOWN', 'within', grpcCodes.unavailable],
])('%s %s a message ends the stream as %s', (code, where, expected) => {
  const ends = [];
  const wire = {
    sendPart: () => {},
    refuse: () => ends.push('refused'),
    end: (status) => ends.push(status),
  };
  const stream = new GrpcMessageStream(methods.range, wire, { memory: { updateOutput: () => {} } });
  stream.sendPart(Uint8Array.of(0), where === 'after');
  stream.end(toEtcdError(new ClusterError(code, 'failed')));
  expect(ends).toEqual([expected]);
});
