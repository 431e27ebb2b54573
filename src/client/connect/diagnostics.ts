// Publishes requests and connections on `node:diagnostics_channel`, for tracing and metrics.
import { channel, tracingChannel } from 'node:diagnostics_channel';
import type { Diagnostics } from '../index.ts';

const requests = tracingChannel('doozer:request');
const connections = {
  connected: channel('doozer:connected'),
  disconnected: channel('doozer:disconnected'),
};

export const channelDiagnostics: Diagnostics = {
  request: (request, send) => {
    if (!hasSubscribers()) return send();
    // The request itself is not published, because subscribers could modify it.
    const { glob, kind, path = glob, prefix } = request as Readonly<Record<string, unknown>>;
    return requests.tracePromise(send, { kind, path: path ?? prefix ?? null });
  },
  connected: (address) => connections.connected.publish({ address }),
  disconnected: (address, error) => connections.disconnected.publish({ address, error }),
};

const hasSubscribers = (): boolean =>
  requests.start.hasSubscribers ||
  requests.end.hasSubscribers ||
  requests.asyncStart.hasSubscribers ||
  requests.asyncEnd.hasSubscribers ||
  requests.error.hasSubscribers;
