import { createHash } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { extname, join } from 'node:path';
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
  /** The scripts that this one imports statically. */
  readonly imports: readonly string[];
};

const types: Readonly<Record<string, string>> = {
  '.js': 'text/javascript; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.txt': 'text/plain; charset=utf-8',
  '.svg': 'image/svg+xml',
};

/**
 * The URL prefix of the static files. It cannot collide with a tree path, which never contains `$`.
 */
export const assetsPath = '/$web/';

const directory = fileURLToPath(uiDirectory);

/** The static files of the web view. Each is read, compressed and cached on first use. */
export class Assets {
  readonly #cache = new Map<string, Asset>();
  readonly names: readonly string[] = readdirSync(directory).filter(
    (name) => extname(name) in types,
  );

  get(name: string): Asset | null {
    const cached = this.#cache.get(name);
    if (cached !== undefined) return cached;
    if (!this.names.includes(name)) return null;
    const body = readFileSync(join(directory, name));
    const asset = {
      contentType: types[extname(name)] ?? 'application/octet-stream',
      body,
      imports: body.toString('latin1').match(/(?<=(?:from|import)"\.\/)[^"]+/g) ?? [],
      gzippedBody: gzipSync(body, { level: 9 }),
      etag: `"${createHash('sha256').update(body).digest('base64url').slice(0, 22)}"`,
    };
    this.#cache.set(name, asset);
    return asset;
  }

  /** Returns the scripts that a page needs at once, so that a browser need not discover them one by one. */
  listFirstScripts(isReport: boolean): string[] {
    const entries = this.names.filter(
      (name) => name === 'main.js' || (isReport && /^(operations|report-view)-/.test(name)),
    );
    try {
      return [...new Set(entries.flatMap((name) => [name, ...(this.get(name)?.imports ?? [])]))];
    } catch {
      // The request for that script reports the error.
      return [];
    }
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
