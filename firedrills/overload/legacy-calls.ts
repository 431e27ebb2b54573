import {
  DoozerFramer,
  type DoozerRequest,
  type DoozerVerb,
  decodeDoozerResponse,
  doozerVerbs,
  emptyDoozerRequest,
  encodeDoozerRequest,
} from '../../src/protocol/legacy/index.ts';
import {
  type Call,
  type Connection,
  dial,
  PendingCalls,
  reset,
  shareEncodings,
} from './connection.ts';
import { largeCount, largeValue } from './data.ts';

export const legacyRequests: Record<
  DoozerVerb,
  (tag: number, revision: number) => Partial<DoozerRequest>
> = {
  GET: (tag) => ({ path: `/large/${tag % largeCount}` }),
  SET: () => ({ path: '/written', value: largeValue, rev: -1 }),
  DEL: () => ({ path: '/missing', rev: -1 }),
  REV: () => ({}),
  WAIT: (_, revision) => ({ path: '/hot/*', rev: revision + 1 }),
  NOP: () => ({}),
  WALK: (tag, rev) => ({ path: '/large/*', offset: tag % largeCount, rev }),
  GETDIR: (tag, rev) => ({ path: '/many', offset: (tag * 997) % 5000, rev }),
  STAT: () => ({ path: '/many' }),
  SELF: () => ({}),
  ACCESS: () => ({ value: new Uint8Array(0) }),
};

export const listLegacyCalls = (): Call[] =>
  Object.entries(legacyRequests).map(([name, getFields]) => {
    const verb = doozerVerbs[name as DoozerVerb];
    const encode = shareEncodings((tag, revision) =>
      encodeDoozerRequest({ ...emptyDoozerRequest, tag, verb, ...getFields(tag, revision) }),
    );
    return {
      name: `legacy ${name}`,
      isMultiplexed: true,
      isStream: verb === doozerVerbs.WAIT,
      connect: (ports, revision) => connect(ports.main, (tag) => encode(tag, revision)),
    };
  });

async function connect(port: number, encode: (tag: number) => Uint8Array): Promise<Connection> {
  const socket = await dial(port);
  const [framer, pending] = [new DoozerFramer(), new PendingCalls()];
  socket.on('close', pending.onClosed).on('data', (chunk: Buffer) => {
    for (const frame of framer.push(chunk)) {
      const { tag, errCode, errDetail } = decodeDoozerResponse(frame) ?? {};
      pending.settle(tag ?? 0, errCode === null ? null : `error ${errCode} ${errDetail}`);
    }
  });
  return {
    call: (onResult) => void socket.write(encode(pending.add(onResult))),
    beginCall: () => void socket.write(encode(1).subarray(0, -1)),
    stopReading: () => void socket.pause(),
    close: () => reset(socket),
  };
}
