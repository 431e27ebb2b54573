import {
  ClusterError,
  compareText,
  decodeUtf8,
  limits,
  rethrowAsPartial,
  sameBytes,
} from '../../base/index.ts';
import type { ObjectStore, StoredObject } from '../interfaces/index.ts';
import { type Bucket, formatBucketUrl } from './bucket.ts';
import { isObjectName } from './names.ts';
import type { S3Client, S3Result } from './s3-client.ts';
import { storeRefusedError, storeUnreachableError } from './store-errors.ts';
import { findText, parseXml, type XmlElement } from './xml.ts';

/** An object store in a bucket of S3 or a compatible server. */
export class S3Store implements ObjectStore {
  readonly name: string;
  readonly mayLimitUploads = true;
  readonly #prefix: string;
  readonly #client: S3Client;
  readonly #keysPerPage: number;
  /** True once the server has rejected a conditional write as not implemented. */
  #lacksConditions = false;
  #writeCheckDueAtMs = 0;

  constructor(bucket: Bucket, client: S3Client, keysPerPage: number) {
    this.name = formatBucketUrl(bucket);
    this.#prefix = bucket.prefix;
    this.#client = client;
    this.#keysPerPage = keysPerPage;
  }

  async create(name: string, body: Uint8Array): Promise<void> {
    await this.#client.request({ method: 'PUT', key: this.#prefix + name, body });
  }

  async createIfAbsent(name: string, body: Uint8Array): Promise<boolean> {
    let response: S3Result;
    try {
      response = await this.#client.request({
        method: 'PUT',
        key: this.#prefix + name,
        body,
        ...(!this.#lacksConditions && {
          headers: { 'if-none-match': '*' },
          expectedErrorCodes: ['PreconditionFailed', 'NotImplemented'],
        }),
      });
    } catch (error) {
      if (!(error instanceof ClusterError) || error.effect === 'none') throw error;
      return this.#checkClaimAfterLostResponse(name, body, error);
    }
    if (response.code === 'NotImplemented') {
      await this.create(name, body);
      this.#lacksConditions = true;
    }
    if (response.code !== 'PreconditionFailed') return true;
    // The existing object may be our own, if the response to an earlier attempt was lost.
    const found = await this.read(name).catch((error: unknown) => {
      throw response.mayBeRepeated && error instanceof ClusterError
        ? unknownClaimError(name, error)
        : error;
    });
    return found !== null && sameBytes(found, body);
  }

  /** Determines whether a claim succeeded after its response was lost. */
  async #checkClaimAfterLostResponse(
    name: string,
    body: Uint8Array,
    cause: ClusterError,
  ): Promise<boolean> {
    const found = await this.read(name).catch(() => null);
    if (found !== null) return sameBytes(found, body);
    // A request that is still in flight may be executed later.
    throw unknownClaimError(name, cause);
  }

  /** Sends an upload with a wrong checksum, which a server rejects after it has checked the permissions. */
  async checkWritable(directory: string): Promise<void> {
    // Providers charge most for uploads, and permissions rarely differ between directories.
    if (performance.now() < this.#writeCheckDueAtMs) return;
    const name = `${directory}/probe`;
    // Servers differ in their codes for the checksum, so only a denial counts.
    const response = await this.#client
      .request({
        method: 'PUT',
        key: this.#prefix + name,
        body: new Uint8Array(1),
        headers: { 'content-md5': new Uint8Array(16).toBase64() },
        expectedErrorCodes: ['AccessDenied', 'BadDigest'],
      })
      .catch(() => null);
    if (response?.code === 'AccessDenied')
      throw storeRefusedError(
        `Cannot write to ${this.name}: access denied; grant s3:PutObject to the credentials of this machine`,
      );
    if (response?.code === '') await this.remove([name]).catch(() => {});
    this.#writeCheckDueAtMs = performance.now() + limits.storeWriteCheckMs;
  }

  async read(
    name: string,
    range?: { readonly from: number; readonly bytes: number },
  ): Promise<Uint8Array | null> {
    const last = range && range.from + Math.max(1, range.bytes) - 1;
    const response = await this.#client.request({
      method: 'GET',
      key: this.#prefix + name,
      returnsObjectBody: true,
      ...(range && { headers: { range: `bytes=${range.from}-${last}` } }),
      expectedErrorCodes: ['NoSuchKey', 'InvalidRange'],
    });
    if (response.code === 'NoSuchKey') return null;
    if (response.code === 'InvalidRange') return new Uint8Array(0);
    if (range === undefined) return response.body;
    // Some servers ignore the range and return the whole object.
    const skipped = response.status === 206 ? 0 : range.from;
    const part = response.body.subarray(skipped, skipped + range.bytes);
    const [, from, all] =
      /^bytes (\d+)-\d+\/(\d+)$/.exec(response.headers['content-range'] ?? '') ?? [];
    const isWhole =
      response.status !== 206 ||
      (Number(from) === range.from &&
        part.length === Math.min(range.bytes, Number(all) - range.from));
    if (!isWhole)
      throw storeUnreachableError(
        `Cannot use ${this.name}: the server returned the wrong range of "${name}"`,
      );
    return part;
  }

  async *list(prefix: string, after = ''): AsyncGenerator<StoredObject> {
    let last = after;
    const start = after === '' ? {} : { 'start-after': this.#prefix + after };
    for await (const page of this.#listPages(prefix, start)) {
      for (const object of objectsInPage(page, this.#prefix, prefix)) {
        // Not every server supports `start-after`.
        if (!isObjectName(object.name) || object.name <= after) continue;
        if (object.name <= last)
          throw storeRefusedError(
            `${this.name} does not list objects in order: use another type of bucket`,
          );
        last = object.name;
        yield object;
      }
    }
  }

  async listTopDirectories(): Promise<string[]> {
    const found = new Set<string>();
    for await (const page of this.#listPages('', { delimiter: '/' })) {
      for (const element of page.children) {
        if (element.name !== 'CommonPrefixes') continue;
        const fullKey = decodeKey(page, element, 'Prefix');
        const name = fullKey.slice(this.#prefix.length, -1);
        if (fullKey.startsWith(this.#prefix) && isObjectName(name)) found.add(name);
      }
    }
    return [...found].sort(compareText);
  }

  async *#listPages(
    prefix: string,
    more: Readonly<Record<string, string>>,
  ): AsyncGenerator<XmlElement> {
    const query: Record<string, string> = {
      'list-type': '2',
      'encoding-type': 'url',
      'max-keys': String(this.#keysPerPage),
      prefix: this.#prefix + prefix,
      ...more,
    };
    for (;;) {
      const response = await this.#client.request({ method: 'GET', key: '', query });
      const page = parseXml(decodeUtf8(response.body));
      if (page?.name !== 'ListBucketResult')
        throw storeUnreachableError(
          `Cannot use ${this.name}: the response is not a list of objects`,
        );
      yield page;
      if (findText(page, 'IsTruncated') !== 'true') return;
      const token = findText(page, 'NextContinuationToken');
      // A repeated token would loop forever.
      if (token === undefined || token === query['continuation-token'])
        throw storeRefusedError(
          `${this.name} does not support paginated listings: use another server`,
        );
      delete query['start-after'];
      query['continuation-token'] = token;
    }
  }

  async remove(names: readonly string[]): Promise<void> {
    // Deletes objects individually, because not every server supports batch deletion. AWS charges
    // for neither.
    const all = [...names];
    const worker = async () => {
      for (let name = all.pop(); name !== undefined; name = all.pop())
        await this.#client.request({
          method: 'DELETE',
          key: this.#prefix + name,
          expectedErrorCodes: ['NoSuchKey'],
        });
    };
    const done = Promise.all(Array.from({ length: limits.storeDeletesMax }, worker));
    await (names.length > 1 ? done.catch(rethrowAsPartial) : done);
  }

  async nowMs(): Promise<number> {
    const query = { 'list-type': '2', 'max-keys': '1', prefix: this.#prefix };
    const response = await this.#client.request({ method: 'GET', key: '', query });
    const dateMs = Date.parse(response.headers['date'] ?? '');
    return Number.isNaN(dateMs) ? Date.now() : dateMs;
  }
}

const unknownClaimError = (name: string, cause: ClusterError): ClusterError =>
  new ClusterError(
    'ERR_OUTCOME_UNKNOWN',
    `Cannot determine whether "${name}" was claimed: ${cause.message}`,
    { cause },
  );

/**
 * Yields the objects of a page that match `prefix`, with `root` removed from their names. SeaweedFS
 * 4.18 may also return objects that do not match.
 */
function* objectsInPage(page: XmlElement, root: string, prefix: string): Generator<StoredObject> {
  for (const object of page.children) {
    if (object.name !== 'Contents') continue;
    const fullKey = decodeKey(page, object, 'Key');
    if (!fullKey.startsWith(root + prefix)) continue;
    yield {
      name: fullKey.slice(root.length),
      sizeBytes: Number(findText(object, 'Size')),
      storedAtMs: Date.parse(findText(object, 'LastModified') ?? ''),
    };
  }
}

function decodeKey(page: XmlElement, element: XmlElement, name: string): string {
  const key = findText(element, name) ?? '';
  if (findText(page, 'EncodingType') !== 'url') return key;
  try {
    return decodeURIComponent(key.replaceAll('+', ' '));
  } catch {
    // Ceph allows keys that are not UTF-8. Such a key is not ours, and its percent signs make
    // `isObjectName` reject it.
    return key;
  }
}
