import { limits, type NodeId, noBytes } from '../../../base/index.ts';
import { diskValuesVersion, isLoaded, type StoredFile } from '../../../core/tree/index.ts';
import { type NodeMessage, peerVersionFor } from '../../../protocol/index.ts';
import type { ValueFile, Values } from '../../values/index.ts';
import type { Applier } from '../applier.ts';
import type { CommonDeps } from '../common.ts';
import type { BackgroundWork } from './background.ts';
import { findValue, type StoredValue, toWantedValue } from './identities.ts';

type PeerCopiesDeps = CommonDeps & {
  readonly applier: Applier;
  readonly values: Values;
  readonly valueWork: BackgroundWork;
};

type Wanted = Extract<NodeMessage, { kind: 'valuesWanted' }>;
type Found = Extract<NodeMessage, { kind: 'valuesFound' }>;

/** A batch ends at 1 MiB or with one larger value, so only a faulty peer asks for more. */
const responseBytesMax = limits.etcdRequestBytesCeiling + 1024 * 1024;
/** The first wait is short, so that the next peer is asked soon. It grows for a slow link. */
const responseMsMin = 1000;
const responseMsMax = 16_000;

/** Requests copies of damaged values from other members, and supplies such copies. */
export class PeerCopies {
  readonly #deps: PeerCopiesDeps;
  #lastRequestNumber = 0;
  #responseMs = responseMsMin;
  #pendingFetch: { readonly n: number; readonly onFound: (found: Found) => void } | null = null;
  readonly #peersBeingServed = new Set<NodeId>();

  constructor(deps: PeerCopiesDeps) {
    this.#deps = deps;
  }

  /** Resolves with `null` if the peer does not respond. Calls must not overlap. */
  async fetch(peer: NodeId, wanted: readonly StoredValue[]): Promise<readonly Uint8Array[] | null> {
    const { links, outbox, raft, valueWork } = this.#deps;
    if ((links.getProtocolVersion(peer) ?? 0) < peerVersionFor(diskValuesVersion)) return null;
    const n = ++this.#lastRequestNumber;
    const identities = wanted.map(toWantedValue);
    let bodies: readonly Uint8Array[] | null = null;
    await valueWork.pause(this.#responseMs, (wake) => {
      const onFound = (found: Found): void => {
        bodies = found.bodies;
        wake();
      };
      this.#pendingFetch = { n, onFound };
      outbox.add(peer, { kind: 'valuesWanted', term: raft.term, n, identities });
      outbox.flush();
    });
    this.#pendingFetch = null;
    return bodies;
  }

  onResponse(found: Found): void {
    if (this.#pendingFetch?.n === found.n) this.#pendingFetch.onFound(found);
    else this.#responseMs = Math.min(2 * this.#responseMs, responseMsMax);
  }

  /** A diverged node responds too, because the peer verifies every copy. */
  onRequest(from: NodeId, request: Wanted): void {
    if (this.#peersBeingServed.has(from)) return;
    this.#peersBeingServed.add(from);
    this.#deps.valueWork.start(async () => {
      await this.#respond(from, request);
      this.#peersBeingServed.delete(from);
    });
  }

  async #respond(to: NodeId, { n, identities }: Wanted): Promise<void> {
    const { applier, outbox, raft, values } = this.#deps;
    let bytesLeft = responseBytesMax;
    const files = identities.map((identity) => {
      bytesLeft -= identity.length;
      return bytesLeft < 0 ? null : findValue(applier.state, applier.history, identity);
    });
    const inMemory = files.map((file) => (isLoaded(file) ? (file?.body ?? noBytes) : null));
    const onDisk = files.filter((_, i) => inMemory[i] === null) as StoredFile[];
    const copies = onDisk.length === 0 ? [] : await values.readCopies(onDisk);
    let next = 0;
    const bodies = inMemory.map((body) => body ?? copies[next++] ?? noBytes);
    outbox.add(to, { kind: 'valuesFound', term: raft.term, n, bodies });
    outbox.flush();
    // This node's own log may have what the peer needs.
    const damaged = onDisk.filter((file, i) => copies[i] === null && !values.lost.has(file));
    for (const source of new Set(damaged.map((file) => file.source as ValueFile)))
      void values.events?.onDamage(source);
  }
}
