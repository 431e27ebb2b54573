// Publishes requests, runs and connections on `node:diagnostics_channel`, for tracing and metrics.
import { channel, type TracingChannel, tracingChannel } from 'node:diagnostics_channel';
import type { Diagnostics } from '../index.ts';

const requests: TracingChannel = tracingChannel('doozer:request');
const runs: TracingChannel = tracingChannel('doozer:run');
const connected = channel('doozer:connected');
const disconnected = channel('doozer:disconnected');

const hasSubscribers = ({ asyncEnd, asyncStart, end, error, start }: TracingChannel): boolean =>
  start.hasSubscribers ||
  end.hasSubscribers ||
  asyncStart.hasSubscribers ||
  asyncEnd.hasSubscribers ||
  error.hasSubscribers;

export const channelDiagnostics: Diagnostics = {
  request: (request, send) => {
    if (!hasSubscribers(requests)) return send();
    // The request itself is not published, because subscribers could modify it.
    const { glob, kind, path = glob, prefix } = request as Readonly<Record<string, unknown>>;
    return requests.tracePromise(send, { kind, path: path ?? prefix ?? null });
  },
  run: (run, start) => (hasSubscribers(runs) ? runs.tracePromise(start, run) : start()),
  connected: (address) => connected.publish({ address }),
  disconnected: (address, error) => disconnected.publish({ address, error }),
};
