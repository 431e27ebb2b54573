// The HTTP API, the catalog and the probes. A row's name is its request.
import { request } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'vitest';
import { eventually } from '../../support/until.ts';
import { lastingLeaseMs } from '../real-cluster.ts';
import { storedBodies, storedNames } from '../stored.ts';
import {
  followRow,
  getServiceName,
  type ReadResult,
  type Rows,
  readRow,
  type Told,
  type Tools,
  writeInstance,
  writeRow,
} from './kinds.ts';

type Options = {
  readonly headers?: Record<string, string>;
  readonly body?: string;
  readonly onText?: (text: string) => void;
};
type Response = { readonly status: number; readonly headers: any; readonly text: string };

/** Sends a request such as `GET /readyz`. Resolves with `null` if the response is missing or cut off. */
function send({ cluster, signal }: Tools, line: string, options: Options = {}) {
  const [method, target] = line.split(' ');
  const { headers = {}, body, onText } = options;
  return new Promise<Response | null>((resolve) => {
    const url = `http://${cluster.address}${target}`;
    const sent = request(url, { method, headers, signal, agent: false }, (response) => {
      const { statusCode: status = 0 } = response;
      let text = '';
      response.setEncoding('utf8').on('data', (chunk: string) => {
        text += chunk;
        if (status === 200) onText?.(chunk);
      });
      response.on('close', () =>
        resolve(response.complete ? { status, headers: response.headers, text } : null),
      );
    });
    sent.on('error', () => resolve(null)).end(body);
  });
}

async function read(tools: Tools, line: string): Promise<ReadResult> {
  const response = await send(tools, line.replace('REV', `${tools.stored.revision}`));
  if (response === null || ![200, 404].includes(response.status)) return null;
  return `status ${response.status} ${response.status === 200 ? response.text : ''}`;
}

const reads = (expected: readonly string[], ...lines: string[]): Rows =>
  Object.fromEntries(lines.map((line) => [line, readRow((tools) => read(tools, line), expected)]));

/** A node that reports that it is ready must have the data. */
const probeRow = (line: string, isReady: (response: Response) => boolean) =>
  readRow(
    async (tools) => {
      const response = await send(tools, line);
      return response && isReady(response) ? read(tools, 'GET /v1/tree/stored/ant?local') : null;
    },
    storedBodies.slice(0, 1),
  );

async function write(tools: Tools, line: string, options?: Options): Promise<Told> {
  const response = await send(tools, line, options);
  if (response === null) return { effect: 'unknown', detail: 'unknown: no response' };
  const { status, text: detail } = response;
  if (status < 300) return { effect: 'done', detail };
  const { effect } = JSON.parse(detail);
  // Only status 504 means that a write may have been applied.
  return { effect: status === 504 ? effect : 'none', detail };
}

const treeWrite = (method: string, suffix: string, options?: Options) =>
  writeRow((tools, { directory }) =>
    write(tools, `${method} /v1/tree${directory}${suffix}`, options),
  );

type WatchEvent = { event?: string; path?: string; id?: string };
type WatchForm = {
  readonly formatRequest: (last: WatchEvent | null) => {
    query: string;
    headers?: Record<string, string>;
  };
  readonly separator: string;
  readonly parse: (message: string) => WatchEvent;
};

const jsonLines = (formatQuery: (last: WatchEvent | null) => string): WatchForm => ({
  formatRequest: (last) => ({ query: formatQuery(last) }),
  separator: '\n',
  parse: (line) => JSON.parse(line || '{}'),
});

const eventStream: WatchForm = {
  formatRequest: (last) => ({
    query: 'from=0',
    headers: { accept: 'text/event-stream', ...(last?.id && { 'last-event-id': last.id }) },
  }),
  separator: '\n\n',
  parse: (message) => ({
    ...JSON.parse(/^data: (.*)/m.exec(message)?.[1] ?? '{}'),
    id: /^id: (.*)/m.exec(message)?.[1],
  }),
};

/** Keeps a copy of a directory as the HTTP guide shows. The copy must become equal to the directory. */
const watchRow = ({ formatRequest, separator, parse }: WatchForm) =>
  followRow({
    start: (tools) => {
      const { cluster, directory, signal } = tools;
      const copy = new Set<string | undefined>();
      let last: WatchEvent | null = null;
      const apply = (change: WatchEvent) => {
        if (change.event === 'forgotten') copy.clear();
        if (change.event === 'set') copy.add(change.path);
        if (change.id !== undefined) last = change;
      };
      let hasGivenUp = false;
      void reconnect(signal, async () => {
        const { query, headers = {} } = formatRequest(last);
        let rest = '';
        const onText = (text: string) => {
          const messages = (rest + text).split(separator);
          rest = messages.pop() ?? '';
          messages.map(parse).forEach(apply);
        };
        const line = `GET /v1/watch?glob=${directory}/*&${query}`;
        const { status = 200 } = (await send(tools, line, { headers, onText })) ?? {};
        hasGivenUp ||= status !== 200 && 'accept' in headers;
      });
      return {
        hasSeen: (mark) => copy.has(`${directory}/${mark}`),
        hasFailed: () => false,
        check: async () => {
          if (hasGivenUp) throw new Error('rule 4: an EventSource stops after an error status');
          const files = await cluster.use((client) => client.walk(`${directory}/*`).toArray());
          const paths = new Set(files.map(({ path }) => path));
          await eventually(() => expect(copy, 'rule 4: the copy differs').toEqual(paths));
        },
      };
    },
  });

/** Follows a service as Consul's clients do. */
const blockingQueryRow = (query: string) =>
  followRow({
    write: writeInstance,
    start: (tools) => {
      let [index, result] = ['0', ''];
      void reconnect(tools.signal, async () => {
        const path = `/v1/health/service/${getServiceName(tools)}`;
        const response = await send(tools, `GET ${path}?index=${index}&wait=10m${query}`);
        if (response?.status !== 200) return;
        [index, result] = [response.headers['x-consul-index'], response.text];
      });
      return { hasSeen: (mark) => result.includes(mark), hasFailed: () => false };
    },
  });

async function reconnect(signal: AbortSignal, follow: () => Promise<unknown>): Promise<void> {
  while (!signal.aborted) {
    await follow();
    await sleep(1000);
  }
}

const withFreshness = (line: string) =>
  ['', 'local', 'revision=REV'].map((query) =>
    query === '' ? line : `${line}${line.includes('?') ? '&' : '?'}${query}`,
  );
const withStale = (...paths: string[]) =>
  paths.flatMap((path) => [`GET /v1/${path}`, `GET /v1/${path}?stale`]);

export const httpRows: Rows = {
  ...reads(storedBodies.slice(0, 1), ...withFreshness('GET /v1/tree/stored/ant')),
  ...reads(storedNames, ...withFreshness('GET /v1/tree/stored/')),
  ...reads(storedBodies, ...withFreshness('GET /v1/tree/stored?recursive')),
  ...reads(
    ['status 200'],
    ...withFreshness('HEAD /v1/tree/stored/ant'),
    'HEAD /v1/tree/stored?recursive&local',
  ),
  'PUT /v1/tree/new': treeWrite('PUT', '/new'),
  'PUT /v1/tree/new, if absent': treeWrite('PUT', '/new', { headers: { 'if-none-match': '*' } }),
  'PUT /v1/tree/new?length': treeWrite('PUT', `/new?length=${lastingLeaseMs}ms`),
  'PUT /v1/tree/new?ttl': treeWrite('PUT', '/new?ttl=1h'),
  'DELETE /v1/tree/old/a': treeWrite('DELETE', '/old/a'),
  'DELETE /v1/tree/old?recursive': treeWrite('DELETE', '/old?recursive'),
  'DELETE /v1/tree/old?recursive&guard': treeWrite('DELETE', '/old?recursive&guard=999999'),
  'POST /v1/transaction': writeRow((tools, { directory }) => {
    const ifTrue = [{ operation: 'count', path: `${directory}/new`, delta: 1 }];
    return write(tools, 'POST /v1/transaction', { body: JSON.stringify({ ifTrue }) });
  }),
  'POST /v1/queue/PATH': writeRow(
    (tools, { directory }) => write(tools, `POST /v1/queue${directory}`, { body: '{"data":1}' }),
    {
      hasHappened: async (client, { directory }) =>
        (await client.stat(`${directory}/.queue`)) !== null,
    },
  ),
  'DELETE /v1/leases/ID': writeRow(
    (tools, { lease }) => write(tools, `DELETE /v1/leases/${lease}`),
    {
      grant: async (client) => (await client.grant(lastingLeaseMs, { keep: false })).id,
    },
  ),
  'POST /v1/keys/SPACE?n&form&start&skip': writeRow(
    (tools, attempt) =>
      write(tools, `POST /v1/keys/${getServiceName(attempt)}?n=2&form=short&start=1&skip=1000`),
    {
      hasHappened: async (client, attempt) =>
        (await client.get(`/ctl/keys/${getServiceName(attempt)}`)) !== null,
    },
  ),

  'GET /v1/watch?glob&from=0&wait': readRow(async (tools) => {
    const text = await read(tools, 'GET /v1/watch?glob=/stored/*&from=0&wait=1s');
    return text?.includes('"event":"current"') ? text : null;
  }, storedBodies),
  'GET /v1/watch?from=ID': watchRow(jsonLines((last) => `from=${last?.id ?? 0}`)),
  'GET /v1/watch?from=ID&wait': watchRow(jsonLines((last) => `from=${last?.id ?? 0}&wait=300s`)),
  'GET /v1/watch?from=ID&transactions': watchRow(
    jsonLines((last) => `from=${last?.id ?? 0}&transactions`),
  ),
  // A revision does not name its cluster, so a node cannot always tell that it is from another.
  'GET /v1/watch?from=REVISION': (tools, outage) => {
    const cluster = outage.column.retains === 'nothing' ? '' : /.*-/;
    return watchRow(jsonLines((last) => `from=${last?.id?.replace(cluster, '') ?? 0}`))(
      tools,
      outage,
    );
  },
  'GET /v1/watch, as an event stream': watchRow(eventStream),

  ...reads(['dc1'], 'GET /v1/agent/self', 'GET /v1/catalog/datacenters'),
  ...reads(
    ['web'],
    ...withStale('catalog/services', 'catalog/service/web'),
    ...withStale('health/service/web', 'health/checks/web', 'health/state/any'),
    'GET /v1/prometheus/targets',
  ),
  'GET /v1/health/service/NAME?index': blockingQueryRow(''),
  'GET /v1/health/service/NAME?index&stale': blockingQueryRow('&stale'),

  ...reads(['live'], 'GET /livez'),
  'GET /readyz': probeRow('GET /readyz', ({ status }) => status === 200),
  'GET /metrics': probeRow('GET /metrics', ({ text }) => /^doozer_ready\S* 1$/m.test(text)),
};
