import type { Revision } from '../../../../base/index.ts';
import type { Glob } from '../../../../core/paths/index.ts';
import type { Cancel } from '../../../node/index.ts';
import type { AbandonableWait, Responder } from './client-connection.ts';
import { EventStream } from './event-stream.ts';
import { clampRevision, compactedError, WaitingRequest } from './pending-requests.ts';

/**
 * Responds with the first matching event at or after `rev`. As with the legacy WAIT, `rev` must
 * still be readable, even though older events may be retained.
 *
 * @returns The wait, or `null` if the request has already completed.
 */
export function awaitEvent<R>(
  responder: Responder<R>,
  request: R,
  glob: Glob,
  rev: number,
): AbandonableWait | null {
  const from = clampRevision(rev);
  const oldest = responder.client.node.oldestRevision();
  if (from < oldest) {
    responder.onError(request, compactedError(from, oldest));
    return null;
  }
  return new WaitingRequest(responder, request).start((wait) =>
    streamOneEvent(responder, wait, glob, from),
  );
}

function streamOneEvent<R>(
  responder: Responder<R>,
  wait: WaitingRequest<R>,
  glob: Glob,
  fromRevision: Revision,
): Cancel {
  const { client, responseGate } = responder;
  // A half-closed connection stays open for requests in flight, and so still gets a past event.
  // The memory is already counted as that of a wait.
  let isInFlight = false;
  const setInFlight = (value: boolean): void => {
    if (value === isInFlight) return;
    isInFlight = value;
    if (value) client.beginRequest(0);
    else client.endRequest(0);
  };
  const stream = new EventStream({
    node: client.node,
    lane: client.lane,
    responseGate,
    glob,
    fromRevision,
    sink: {
      onEvents: ([event]) => {
        if (event !== undefined) wait.respondWithEvent(event);
      },
      onCompacted: (_, oldest) => wait.onFailed(compactedError(fromRevision, oldest)),
      onError: (error) => wait.onFailed(error),
      onException: (error) => wait.onException(error),
      onLiveChanged: (isLive) => {
        setInFlight(!isLive);
        if (isLive) responder.onWaitStarted?.();
      },
    },
  });
  setInFlight(true);
  stream.addCredits(1);
  return () => {
    setInFlight(false);
    stream.abandon();
  };
}
