// The legacy protocol. A row's name starts with its verb.
import { connect } from 'node:net';
import {
  type DoozerRequest,
  type DoozerResponse,
  type DoozerVerb,
  decodeDoozerResponse,
  doozerErrors,
  doozerVerbs,
  emptyDoozerRequest,
  encodeDoozerRequest,
} from '../../../src/protocol/legacy/index.ts';
import { storedBodies, storedNames } from '../stored.ts';
import { followRow, type ReadResult, type Rows, readRow, type Tools, writeRow } from './kinds.ts';

type Fields = Partial<DoozerRequest>;

/** Sends one request on a new connection. Resolves with `null` if that closes first. */
function send({ cluster, signal }: Tools, verb: DoozerVerb, fields: Fields = {}) {
  const [host = '', port] = cluster.address.split(':');
  const socket = connect({ host, port: Number(port), signal });
  const request = { ...emptyDoozerRequest, tag: 1, verb: doozerVerbs[verb], ...fields };
  socket.write(encodeDoozerRequest(request));
  return new Promise<DoozerResponse | null>((resolve) => {
    let bytes = Buffer.alloc(0);
    socket.on('data', (chunk: Buffer) => {
      bytes = Buffer.concat([bytes, chunk]);
      if (bytes.length < 4 || bytes.length < 4 + bytes.readInt32BE(0)) return;
      resolve(decodeDoozerResponse(bytes.subarray(4)));
      socket.destroy();
    });
    socket.on('error', () => {}).on('close', () => resolve(null));
  });
}

/** These errors tell a client that a file does not exist, or that a listing has ended. */
const negativeCodes: readonly number[] = [doozerErrors.NOENT, doozerErrors.RANGE];

async function read(tools: Tools, verb: DoozerVerb, fields?: Fields): Promise<ReadResult> {
  const response = await send(tools, verb, fields);
  if (response === null) return null;
  const { errCode, path, len, value } = response;
  if (errCode !== null) return negativeCodes.includes(errCode) ? `error ${errCode}` : null;
  return `ok ${path} len=${len} ${Buffer.from(value ?? [])}`;
}

/** Legacy clients read the latest state, a known revision, or the revision that REV has returned. */
const reads = (verb: DoozerVerb, fields: Fields, expected: string): Rows => ({
  [verb]: readRow((tools) => read(tools, verb, fields), [expected]),
  [`${verb} at a revision`]: readRow(
    (tools) => read(tools, verb, { ...fields, rev: tools.stored.revision }),
    [expected],
    { waitsForRevision: true },
  ),
  [`${verb} after REV`]: readRow(
    async (tools) => {
      const rev = (await send(tools, 'REV'))?.rev ?? null;
      return rev === null ? null : read(tools, verb, { ...fields, rev });
    },
    [expected],
    { waitsForRevision: true },
  ),
});

const write = (verb: DoozerVerb, name: string) =>
  writeRow(async (tools, { directory }) => {
    const response = await send(tools, verb, { path: `${directory}/${name}`, rev: -1 });
    if (response?.errCode === null) return { effect: 'done', detail: '' };
    const detail = response === null ? 'outcome unknown' : `${response.errDetail}`;
    return { effect: detail.startsWith('outcome unknown') ? 'unknown' : 'none', detail };
  });

export const legacyRows: Rows = {
  ...reads('GET', { path: '/stored/ant' }, storedBodies[0]),
  ...reads('STAT', { path: '/stored' }, `len=${storedNames.length}`),
  ...reads('GETDIR', { path: '/stored', offset: 4 }, storedNames[4]),
  ...reads('WALK', { path: '/stored/*', offset: 4 }, storedBodies[4]),
  REV: readRow(
    async (tools) => {
      const rev = (await send(tools, 'REV'))?.rev ?? null;
      return rev === null ? null : rev >= tools.stored.revision ? 'reached' : `only ${rev}`;
    },
    ['reached'],
  ),
  SET: write('SET', 'new'),
  DEL: write('DEL', 'old/a'),
  // These have no data and no visible effect, so only their end is checked.
  NOP: readRow((tools) => read(tools, 'NOP'), ['ok']),
  SELF: readRow((tools) => read(tools, 'SELF'), ['ok']),
  ACCESS: readRow((tools) => read(tools, 'ACCESS'), ['ok']),
  WAIT: followRow({
    start: (tools) => {
      const paths = new Set<string | null>();
      let hasFailed = false;
      const follow = async () => {
        let response = await send(tools, 'REV');
        while (response?.errCode === null) {
          paths.add(response.path);
          const rev = (response.rev ?? 0) + 1;
          response = await send(tools, 'WAIT', { path: `${tools.directory}/*`, rev });
        }
        hasFailed = true;
      };
      void follow();
      return {
        hasSeen: (mark) => paths.has(`${tools.directory}/${mark}`),
        hasFailed: () => hasFailed,
      };
    },
  }),
};
