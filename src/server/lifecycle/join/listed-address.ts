// etcd takes a member's address from the member list, and from its flags only at the first start.
import { isLoopback } from '../../../base/index.ts';
import { findEntry, listPeerAddresses, readRoster } from '../../../core/roster/index.ts';
import type { Node } from '../../node/index.ts';
import { probeNodes } from '../bootstrap/discovery.ts';
import type { InstanceDeps } from '../types.ts';

/** A listed name may get its DNS record only later. */
const recheckMs = 10_000;

const isLocal = (address: string): boolean => isLoopback(address.replace(/:\d+$/, ''));

/**
 * Chooses the first address at which a node reaches itself: the listed, the configured or the recorded
 * one. Neither a mistyped `member update` nor an outdated flag can thus cut it off.
 */
export class ListedAddress {
  readonly #deps: InstanceDeps;
  readonly #node: Node;
  #hasReachedItself = false;
  #latest = { candidates: '', address: '', untilMs: 0 };

  constructor(deps: InstanceDeps, node: Node) {
    this.#deps = deps;
    this.#node = node;
  }

  async choose(recorded: string): Promise<string> {
    // Until the node has caught up, its state may lack the latest update.
    if (this.#node.stateAgeMs() === null) return recorded;
    const candidates = this.#listCandidates(recorded);
    if (candidates.length === 1) return recorded;
    const { clock } = this.#deps.env;
    if (candidates.join() !== this.#latest.candidates || clock.now() >= this.#latest.untilMs) {
      const reached = await this.#findOwn(candidates);
      this.#hasReachedItself ||= reached !== undefined;
      // Behind a NAT, a node may never reach itself.
      const address = reached ?? (this.#hasReachedItself ? undefined : candidates[0]) ?? recorded;
      this.#latest = { candidates: candidates.join(), address, untilMs: clock.now() + recheckMs };
    }
    return this.#latest.address;
  }

  #listCandidates(recorded: string): string[] {
    const { id } = this.#node;
    const { address } = this.#deps;
    const state = this.#node.view();
    const listed = listPeerAddresses(findEntry(readRoster(state), id)?.peerUrls ?? []);
    const hasRemotePeers = [...state.membership.addresses].some(
      ([member, at]) => member !== id && !isLocal(at),
    );
    const preferred = listed.includes(address) ? [address] : [...listed, address];
    return [...new Set([...preferred.filter((at) => !hasRemotePeers || !isLocal(at)), recorded])];
  }

  async #findOwn(addresses: readonly string[]): Promise<string | undefined> {
    const [deps, nodeId] = [this.#deps, this.#node.id];
    for (const address of addresses) {
      const responses = await probeNodes({ deps, nodeId }, [address], deps.shutdownSignal);
      const response = responses.get(address);
      if (response?.kind === 'responded' && response.nodeId === nodeId) return address;
    }
    return undefined;
  }
}
