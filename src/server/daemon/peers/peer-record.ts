import { createHmac } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { isIP } from 'node:net';
import { join } from 'node:path';
import { errorMessage, getErrorCode, isRecord, limits, parseRecord } from '../../../base/index.ts';
import {
  listDeclaredPeerUrls,
  listPeerAddresses,
  readDeclaredPeerUrls,
  readRoster,
} from '../../../core/roster/index.ts';
import { getEtcdAuth } from '../../../core/tree/index.ts';
import { replaceFile } from '../../../io/directories/index.ts';
import type { Logger } from '../../../io/interfaces/index.ts';
import type { Server } from '../../api/rpc/index.ts';

export type PeerRecordDeps = {
  /** `null` for a node in memory. */
  readonly dataDirectory: string | null;
  /** These apply until the cluster lists others. */
  readonly initialUrls: readonly string[];
  readonly logger: Logger;
};

/** How the cluster knew a node when that last ran. */
export type RecordedMember = {
  readonly address: string;
  /** These differ from `address` between a `member update` and the move. */
  readonly listedAddresses: readonly string[];
  readonly hasPeers: boolean;
};

/** The address at which a node on a wildcard last worked, and its peers on other machines at that time. */
type RecordedNetwork = { readonly ip: string; readonly peers: readonly string[] };

type Contents = {
  readonly secret: string | null;
  readonly urls: readonly string[];
  readonly self?: RecordedMember | undefined;
  readonly network?: RecordedNetwork | undefined;
};

const fileName = 'peers';
/** Equivalent to a missing file. */
const emptyText = JSON.stringify({ secret: null, urls: [] });

/** Ignores a damaged file, which the node reports when it starts. */
export const readRecordedMember = (dataDirectory: string): Promise<RecordedMember | undefined> =>
  readFile(join(dataDirectory, fileName), 'utf8')
    .then((text) => parseContents(text).self)
    .catch(() => undefined);

const isAt = (url: string, address: string): boolean =>
  listPeerAddresses([url]).includes(address.toLowerCase());

/**
 * The part of the cluster's state that a node needs to connect to its peers. It has its own file,
 * because a restarted node applies its log only after it has reached them.
 */
export class PeerRecord {
  readonly #path: string | null;
  readonly #logger: Logger;
  #contents: Contents;
  #savedText = emptyText;
  #rereadAtMs = 0;
  /** The applied index of the state that `#contents` describes. */
  #recordedIndex: number | null = null;
  #server: Server | null = null;
  #hasCaughtUp = false;
  #saving: Promise<void> = Promise.resolve();
  #hasSaveFailed = false;

  constructor({ dataDirectory, initialUrls, logger }: PeerRecordDeps) {
    this.#path = dataDirectory === null ? null : join(dataDirectory, fileName);
    this.#logger = logger;
    this.#contents = { secret: null, urls: initialUrls };
  }

  async load(): Promise<void> {
    const path = this.#path;
    if (path === null) return;
    try {
      this.#savedText = await readFile(path, 'utf8');
      this.#contents = parseContents(this.#savedText);
    } catch (error) {
      if (['ENOENT', 'ENOTDIR'].includes(getErrorCode(error))) return;
      // The initial URLs may still allow plain connections.
      this.#contents = { secret: null, urls: [] };
      this.#logger.error(
        { path, error: errorMessage(error) },
        'cannot read the record of the peers; this node rewrites it once it has caught up',
      );
    }
  }

  /** Call for each node instance. */
  follow(server: Server): void {
    this.#server = server;
    this.#hasCaughtUp = false;
    this.#recordedIndex = null;
  }

  /** The secret that the members share while etcd's authentication is enabled, or `null`. */
  get secret(): string | null {
    const key = this.#server && getEtcdAuth(this.#server.node.view()).tokenKey;
    const applied = key ? createHmac('sha256', key).update('doozer members').digest('hex') : null;
    return this.#isCurrent() ? applied : (this.#contents.secret ?? applied);
  }

  /** The peer URLs of the members and reservations, as of the last `update`. */
  get urls(): readonly string[] {
    return this.#contents.urls;
  }

  listUrlsAt(address: string): string[] {
    return this.urls.filter((url) => isAt(url, address));
  }

  /** Records the node's state, unless that may be older than the record. Never rejects. */
  update(): Promise<void> {
    const server = this.#server;
    if (server === null || !this.#isCurrent()) return this.#saving;
    const state = server.node.view();
    const isUnchanged = state.appliedIndex === this.#recordedIndex && !this.#hasSaveFailed;
    if (isUnchanged && performance.now() < this.#rereadAtMs) return this.#saving;
    this.#recordedIndex = state.appliedIndex;
    const declared = listDeclaredPeerUrls(state);
    const urls = server.nodeAdmission.nodeAddresses.flatMap((address) => {
      const own = declared.filter((url) => isAt(url, address));
      // A seed has not published its URL yet, and an updated member is still at its old address.
      return own.length > 0 ? own : this.listUrlsAt(address);
    });
    this.#contents = {
      secret: this.secret,
      urls: [...new Set(urls)].sort(),
      self: describeMember(server) ?? this.#contents.self,
      network: this.network,
    };
    return this.#queueSave();
  }

  get network(): RecordedNetwork | undefined {
    return this.#contents.network;
  }

  /** Never rejects. */
  recordNetwork(network: RecordedNetwork | undefined): Promise<void> {
    this.#contents = { ...this.#contents, network };
    return this.#queueSave();
  }

  #queueSave(): Promise<void> {
    this.#saving = this.#saving.then(() => this.#save());
    return this.#saving;
  }

  #isCurrent(): boolean {
    this.#hasCaughtUp ||= (this.#server?.node.stateAgeMs() ?? null) !== null;
    return this.#hasCaughtUp;
  }

  async #save(): Promise<void> {
    const [path, text] = [this.#path, JSON.stringify(this.#contents)];
    if (path === null) return;
    // The file may have been removed or damaged.
    if (performance.now() >= this.#rereadAtMs) {
      this.#rereadAtMs = performance.now() + limits.fileCheckMs;
      this.#savedText = await readFile(path, 'utf8').catch((error: unknown) =>
        getErrorCode(error) === 'ENOENT' ? emptyText : this.#savedText,
      );
    }
    if (text === this.#savedText) return;
    try {
      await replaceFile(path, text, { suffix: '.part' });
      this.#savedText = text;
      this.#hasSaveFailed = false;
    } catch (error) {
      if (!this.#hasSaveFailed)
        this.#logger.error(
          { path, error: errorMessage(error) },
          'cannot save the record of the peers, will retry',
        );
      this.#hasSaveFailed = true;
    }
  }
}

function describeMember({ node }: Server): RecordedMember | undefined {
  const state = node.view();
  const { addresses } = state.membership;
  const address = addresses.get(node.id);
  const listedAddresses = listPeerAddresses(
    readDeclaredPeerUrls(state, readRoster(state), node.id),
  );
  if (address === undefined || listedAddresses.length === 0) return undefined;
  return { address, listedAddresses, hasPeers: addresses.size > 1 };
}

function parseMember(value: unknown): RecordedMember | undefined {
  if (!isRecord(value)) return undefined;
  const { address, hasPeers, listedAddresses } = value;
  if (typeof address !== 'string' || !Array.isArray(listedAddresses)) return undefined;
  return { address, listedAddresses: listedAddresses.map(String), hasPeers: hasPeers === true };
}

function parseNetwork(value: unknown): RecordedNetwork | undefined {
  if (!isRecord(value)) return undefined;
  const { ip, peers } = value;
  if (typeof ip !== 'string' || isIP(ip) === 0 || !Array.isArray(peers)) return undefined;
  return { ip, peers: peers.map(String) };
}

function parseContents(text: string): Contents {
  const { network, secret, self, urls } = parseRecord(text) ?? {};
  if (!Array.isArray(urls) || (secret !== null && typeof secret !== 'string'))
    throw new Error('the file is damaged');
  return {
    secret,
    urls: urls.filter((url) => typeof url === 'string'),
    self: parseMember(self),
    network: parseNetwork(network),
  };
}
