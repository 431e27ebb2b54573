// Generates requests and commands that refer to the state in `history.mjs`, so that they are not refused at once.
import { codecGenerator, golden } from './codec.mjs';
import { entriesOf, leaseId, sessionId } from './history.mjs';
import { load } from './load.mjs';
import { concat } from './mutate.mjs';

const { decodeRequests, encodeRequests } = await load('protocol/native/index');
const { decodeEnvelope, encodeEnvelope } = await load('protocol/index');

/** Replaces the fields of a golden message that name paths, revisions, leases and sessions. */
function adapt(value, path, session) {
  if (Array.isArray(value)) return value.map((item) => adapt(item, path, session));
  if (value?.constructor !== Object || value.kind === 'etcd') return value;
  const known = {
    ...{
      path,
      glob: `${path}/**`,
      rev: 'least' in value ? null : -1,
      least: null,
      guard: -1,
      // A deletion continues from a path, not from a revision.
      from: value.kind === 'deleteTree' ? value.from && `${path}/a` : 1,
    },
    ...{ session, seq: 8, ackedBelow: 2, lease: leaseId, leases: [leaseId], offset: 0 },
    ...{
      clusterName: 'test',
      lineage: null,
      epochId: '',
      membershipIndexSeen: null,
      ifMembershipAt: null,
    },
  };
  const field = ([key, item]) => [key, key in known ? known[key] : adapt(item, path, session)];
  return Object.fromEntries(Object.entries(value).map(field));
}

function adaptedGenerator({ seeds, decode, encode }) {
  const variants = [
    ['/a', sessionId],
    ['/n', 0],
    ['/svc', 0],
    ['/svc/web', 0],
    ['/ctl/cal/1', 0],
  ];
  const adapted = seeds
    .map((bytes) => decode(bytes))
    .filter(({ command }) => command?.kind !== 'found')
    .flatMap((value) => variants.map((it) => concat([encode(adapt(value, ...it))])));
  return codecGenerator({ seeds: [...seeds, ...adapted], decode, encode });
}

export const requests = {
  seeds: golden(/^requests$/),
  decode: decodeRequests,
  encode: encodeRequests,
};
export const generateRequests = adaptedGenerator(requests);

export const generateCommand = adaptedGenerator({
  seeds: [...golden(/^command$/), ...entriesOf().flatMap(({ bytes }) => bytes ?? [])],
  decode: decodeEnvelope,
  encode: encodeEnvelope,
});
