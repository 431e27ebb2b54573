// The parameters and responses that the web view's JSON routes share.
import type { IncomingMessage, ServerResponse } from 'node:http';
import { limits } from '../../../../base/index.ts';
import { type Path, parsePath } from '../../../../core/paths/index.ts';
import type { File, TreeState } from '../../../../core/tree/index.ts';
import type { ClientNode } from '../../../node/index.ts';
import { Problem, parseTarget } from '../../http/index.ts';
import type { ResponseScan, Server } from '../../rpc/index.ts';
import { findEtcdFacts } from '../index.ts';
import { respondWithScan, type ScanResult } from './scan-response.ts';

export type RouteRequest = {
  /** Filtered by the client's permissions. */
  readonly node: ClientNode;
  readonly query: URLSearchParams;
  /** Not filtered. */
  readonly listLeases: () => TreeState['leases'];
  readonly findEtcdRevision: (readablePath: Path) => number | null;
};

export type JsonRoute = {
  readonly scan: (request: RouteRequest) => ResponseScan<ScanResult>;
  readonly workingBytes: number;
};

const toBase64 = (bytes: Uint8Array): string =>
  Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('base64');

/** Creates a result whose JSON is built from the bodies of `files`, in base64. */
export const toJson = (
  build: (bodies: string[]) => object,
  files: readonly File[] = [],
): ScanResult => ({
  files,
  render: (bodies) => `${JSON.stringify(build(bodies.map(toBase64)))}\n`,
});

export function toPath(text: string): Path {
  const path = text.length > limits.pathBytesMax ? null : parsePath(text);
  if (path !== null) return path;
  throw new Problem('ERR_BAD_PATH', `"${text.slice(0, 200)}" is not a valid path`);
}

export function readRevision(query: URLSearchParams, name: string, fallback?: number): number {
  const text = query.get(name) ?? String(fallback);
  if (/^[1-9][0-9]{0,15}$/.test(text)) return Number(text);
  throw new Problem('ERR_BAD_ARGUMENT', `The parameter "${name}" must be a revision`);
}

export const readPath = (query: URLSearchParams): Path => toPath(query.get('path') ?? '');

export const notInHistory = (revision: number): Problem =>
  new Problem('ERR_COMPACTED', `Revision ${revision} is not in this node's history`);

const headers = {
  'content-type': 'application/json',
  'cache-control': 'no-store',
  'x-content-type-options': 'nosniff',
} as const;

export function serveJsonRoute(
  server: Server,
  node: ClientNode,
  route: JsonRoute,
  request: IncomingMessage,
  response: ServerResponse,
): void {
  const scan = () =>
    route.scan({
      node,
      query: new URLSearchParams(parseTarget(request).query),
      listLeases: () => server.node.view().leases,
      findEtcdRevision: (path) => findEtcdFacts(server.node.view(), path)?.modRevision ?? null,
    });
  respondWithScan(server, response, { headers, workingBytes: route.workingBytes, scan });
}
