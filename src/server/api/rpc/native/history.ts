import { ClusterError, must } from '../../../../base/index.ts';
import { compileGlob } from '../../../../core/paths/index.ts';
import type { Author } from '../../../../core/tree/index.ts';
import type { NativeReply, NativeRequest, PastChange } from '../../../../protocol/native/index.ts';
import type { ClientNode, PastEvent } from '../../../node/index.ts';
import { type ReadScan, UnloadedOutcome } from '../common/read-queue.ts';
import { writtenBy } from './answers.ts';

type HistoryRequest = Extract<NativeRequest, { readonly kind: 'history' }>;

export function* scanHistoryPage(
  request: HistoryRequest,
  scanPastChanges: ClientNode['scanPastChanges'],
  reader: Author,
): ReadScan<NativeReply | ClusterError> {
  const { tag, unit, includesBodies, allowsBusyGaps, allowsGaps } = request;
  const glob = must(compileGlob(request.glob), 'the glob must have been validated');
  const page = yield* scanPastChanges({
    glob,
    unit,
    after: request.after,
    allowsGaps,
    allowsBusyGaps,
  });
  if (page === 'compacted')
    return new ClusterError(
      'ERR_COMPACTED',
      `The history does not reach back to ${describeStart(request)}`,
    );
  if (page === 'future')
    return new ClusterError(
      'ERR_BAD_ARGUMENT',
      `The cluster has not reached ${describeStart(request)}`,
    );
  if (page.refusal !== undefined) return page.refusal;
  const { after, busyGaps, completeAfter, events, markers = [], passedExpiry, through } = page;
  const busy = busyGaps && { gaps: busyGaps, writes: markers.map(toMissingWrite) };
  const build = (): NativeReply => {
    const changes = events.map((event) => toPastChange(event, includesBodies));
    return {
      kind: 'history',
      tag,
      after,
      through,
      changes,
      completeAfter,
      reader,
      ...(busy && { busy }),
      passedExpiry,
    };
  };
  const files = includesBodies ? events.flatMap(({ previous }) => previous?.file ?? []) : [];
  if (files.length === 0) return build();
  return new UnloadedOutcome(
    files,
    build,
    events.reduce((sum, { path }) => sum + path.length, 0),
  );
}

const describeStart = ({ after, unit }: HistoryRequest): string =>
  unit === 'time' ? 'that time' : `${unit === 'etcdRevision' ? 'etcd ' : ''}revision ${after}`;

const toMissingWrite = (marker: PastEvent) => ({
  path: marker.path,
  revision: marker.revision,
  changeId: String(marker.source?.tag),
  by: writtenBy(marker),
});

function toPastChange(event: PastEvent, includesBody: boolean): PastChange {
  const { expiry, isLeased, kind, path, previous: old, revision, source } = event;
  return {
    kind,
    path,
    revision,
    isLeased,
    by: writtenBy(event),
    previous: old && {
      created: old.created,
      isLeased: old.isLeased,
      body: includesBody ? old.file.body : null,
      revision: old.revision,
      ...(old.isLeased && { expiry: old.expiry }),
    },
    source,
    ...(isLeased && { expiry }),
  };
}
