import { createHash } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { createRequire } from 'node:module';
import { dirname, extname, join, sep } from 'node:path';
import { fileURLToPath } from 'node:url';
import { gzipSync } from 'node:zlib';
import { errorMessage } from '../../../../base/index.ts';
import { sendText } from '../../../../io/system/index.ts';
import { uiDirectory } from '../index.ts';

/** A static file of the web view, ready to send. */
export type Asset = {
  readonly contentType: string;
  readonly body: Buffer;
  readonly gzippedBody: Buffer;
  readonly etag: string;
};

const types: Readonly<Record<string, string>> = {
  '.js': 'text/javascript; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.json': 'application/json',
  '.svg': 'image/svg+xml',
};

/**
 * The URL prefix of the static files. It cannot collide with a tree path, which never contains `$`.
 */
export const assetsPath = '/$web/';

const directory = fileURLToPath(uiDirectory);
const require = createRequire(import.meta.url);

const resolveDiffModule = (name: string): string =>
  join(dirname(require.resolve('diff')), '..', 'libesm', name);

/** The web view's npm dependencies, keyed by the names under which its modules import them. */
const packages: Readonly<Record<string, () => string>> = {
  'vendor/preact.js': () => require.resolve('preact'),
  'vendor/htm.js': () => join(dirname(require.resolve('htm')), 'htm.module.js'),
  'vendor/diff/array.js': () => resolveDiffModule('diff/array.js'),
  'vendor/diff/base.js': () => resolveDiffModule('diff/base.js'),
  'vendor/util/yield.js': () => resolveDiffModule('util/yield.js'),
};

/** The page loads the files in this directory only for YAML and Kubernetes objects. */
const onDemand = 'on-demand/';

const listFiles = (root: string): string[] =>
  readdirSync(root, { recursive: true, encoding: 'utf8' })
    .filter((name) => extname(name) in types)
    .map((name) => name.replaceAll(sep, '/'));

/** Returns the path of each such file, including those of the packages that they import, by name. */
function locateOnDemandFiles(): Map<string, string> {
  const roots = {
    '': join(directory, onDemand),
    'vendor/yaml/': join(dirname(require.resolve('yaml')), '..', 'browser'),
    'vendor/protobuf/': join(dirname(require.resolve('@bufbuild/protobuf')), '..', 'esm'),
  };
  return new Map(
    Object.entries(roots).flatMap(([prefix, root]) =>
      listFiles(root).map((name) => [onDemand + prefix + name, join(root, name)] as const),
    ),
  );
}

/** The static files of the web view. Each is read, compressed and cached on first use. */
export class Assets {
  readonly #cache = new Map<string, Asset>();
  #onDemandPathByName: Map<string, string> | null = null;
  /** The files that every page loads. */
  readonly names: readonly string[];

  constructor() {
    const own = listFiles(directory).filter((name) => !name.startsWith(onDemand));
    this.names = [...own, ...Object.keys(packages)].sort();
  }

  /** The JavaScript modules, which the page preloads in parallel. */
  get scripts(): readonly string[] {
    return this.names.filter((name) => name.endsWith('.js'));
  }

  /** The style sheets. The base sheet comes first, so that the others can override it. */
  get styles(): readonly string[] {
    const others = this.names.filter((name) => name.endsWith('.css') && name !== 'style.css');
    return ['style.css', ...others];
  }

  get(name: string): Asset | null {
    const cached = this.#cache.get(name);
    if (cached !== undefined) return cached;
    const path = this.#locate(name);
    if (path === null) return null;
    const body = readFileSync(path);
    const asset = {
      contentType: types[extname(name)] ?? 'application/octet-stream',
      body,
      gzippedBody: gzipSync(body, { level: 9 }),
      etag: `"${createHash('sha256').update(body).digest('base64url').slice(0, 22)}"`,
    };
    this.#cache.set(name, asset);
    return asset;
  }

  #locate(name: string): string | null {
    if (this.names.includes(name)) return packages[name]?.() ?? join(directory, name);
    this.#onDemandPathByName ??= locateOnDemandFiles();
    return this.#onDemandPathByName.get(name) ?? null;
  }

  /** Serves an asset, or responds with 404 if the name is unknown. */
  serve(request: IncomingMessage, response: ServerResponse, name: string): void {
    let asset: Asset | null;
    try {
      asset = this.get(name);
    } catch (error) {
      // The error may be temporary, such as running out of file descriptors, so the client can
      // retry.
      return sendText(response, 503, `${errorMessage(error)}\n`);
    }
    if (asset === null) return sendText(response, 404, '');
    const { contentType, etag } = asset;
    const headers = {
      etag,
      'cache-control': 'no-cache',
      'x-content-type-options': 'nosniff',
      vary: 'accept-encoding',
    };
    if (request.headers['if-none-match'] === etag) {
      response.writeHead(304, headers);
      response.end();
      return;
    }
    const acceptsGzip = /\bgzip\b/.test(String(request.headers['accept-encoding'] ?? ''));
    const body = acceptsGzip ? asset.gzippedBody : asset.body;
    response.writeHead(200, {
      ...headers,
      'content-type': contentType,
      'content-length': body.length,
      ...(acceptsGzip && { 'content-encoding': 'gzip' }),
    });
    response.end(request.method === 'HEAD' ? undefined : body);
  }
}
