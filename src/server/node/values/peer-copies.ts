import { ClusterError, limits, type NodeId, noBytes } from '../../../base/index.ts';
import { type File, isLoaded, type StoredFile } from '../../../core/tree/index.ts';
import type { NodeMessage } from '../../../protocol/index.ts';
import type { AsideState, ValueFile, Values } from '../../values/index.ts';
import type { Applier } from '../applier.ts';
import type { CommonDeps } from '../common.ts';
import type { NodeDeps } from '../options.ts';
import type { BackgroundWork } from './background.ts';
import { type StoredValue, scanValue, toWantedValue } from './identities.ts';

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
const asidePollMs = 1000;

/** Requests copies of damaged values from other members, and supplies such copies. */
export class PeerCopies {
  readonly #deps: PeerCopiesDeps;
  #lastRequestNumber = 0;
  #responseMs = responseMsMin;
  #pendingFetch: { readonly n: number; readonly onFound: (found: Found) => void } | null = null;
  readonly #peersBeingServed = new Set<NodeId>();
  readonly #readAsideState: NodeDeps['readAsideState'];
  #asideState: Promise<AsideState | null> | null = null;

  constructor(deps: PeerCopiesDeps, { readAsideState }: Pick<NodeDeps, 'readAsideState'>) {
    this.#deps = deps;
    this.#readAsideState = readAsideState;
  }

  /** Resolves with `null` if the peer does not respond. Calls must not overlap. */
  async fetch(peer: NodeId, wanted: readonly StoredValue[]): Promise<readonly Uint8Array[] | null> {
    const { links, outbox, raft, valueWork } = this.#deps;
    if (links.getProtocolVersion(peer) === null) return null;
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
    const { applier, outbox, raft, valueWork } = this.#deps;
    const aside = await this.#loadAsideState();
    const [state, history] = aside ? [aside.state, null] : [applier.state, applier.history];
    let bytesLeft = responseBytesMax;
    const files: (File | null)[] = identities.map(() => null);
    for (const [i, identity] of identities.entries()) {
      bytesLeft -= identity.length;
      if (bytesLeft < 0) break;
      const scan = scanValue(state, history, identity);
      let step = scan.next();
      for (; step.done !== true; step = scan.next())
        if (valueWork.isSliceOverNow && !(await valueWork.pause())) return;
      files[i] = step.value;
    }
    const found = await (aside?.readBodies(files) ?? this.#readBodies(files));
    const bodies = found.map((body) => body ?? noBytes);
    outbox.add(to, { kind: 'valuesFound', term: raft.term, n, bodies });
    outbox.flush();
  }

  async #readBodies(files: readonly (File | null)[]): Promise<Uint8Array[]> {
    const { values } = this.#deps;
    const inMemory = files.map((file) => (isLoaded(file) ? (file?.body ?? noBytes) : null));
    const onDisk = files.filter((_, i) => inMemory[i] === null) as StoredFile[];
    const copies = onDisk.length === 0 ? [] : await values.readCopies(onDisk);
    // This node's own log may have what the peer needs.
    const damaged = onDisk.filter((file, i) => copies[i] === null && !values.lost.has(file));
    for (const source of new Set(damaged.map((file) => file.source as ValueFile)))
      void values.events?.onDamage(source);
    let next = 0;
    return inMemory.map((body) => body ?? copies[next++] ?? noBytes);
  }

  /**
   * A leader that lacks a value cannot send its state to a rejoining node. Until that node has a
   * state, it therefore supplies values from the one that it set aside.
   */
  async #loadAsideState(): Promise<AsideState | null> {
    const { applier, logger, valueWork } = this.#deps;
    const hasState = (): boolean => applier.state.lineage !== null;
    if (hasState() || this.#readAsideState === undefined) return null;
    if (this.#asideState !== null) return this.#asideState;
    const loading = this.#readAsideState().catch((error: unknown) => {
      if (!(error instanceof ClusterError)) throw error;
      logger.error({ error: error.message }, 'cannot search the earlier data for damaged values');
      return null;
    });
    this.#asideState = loading;
    valueWork.start(async () => {
      while (!hasState()) if (!(await valueWork.pause(asidePollMs))) break;
      this.#asideState = null;
    });
    return loading;
  }
}
