// A seed may restart at another address before its cluster has formed. The other seeds know only the
// list, and cannot start without a seed that they have chosen, so it tells them where it is.
import { limits } from '../../../base/index.ts';
import { parseAddress } from '../../../client/discovery/index.ts';
import { listSlots } from '../../../core/tree/index.ts';
import { pause } from '../../../io/async/index.ts';
import type { Node } from '../../node/index.ts';
import { type DiscoveryResponse, probeNodes } from '../discovery.ts';
import { type InstanceDeps, loadingReason } from '../types.ts';
import type { SeedPlan } from './unanimous.ts';

type Responses = ReadonlyMap<string, DiscoveryResponse>;

const announceIntervalMs = 500;

/** The latest addresses that other nodes have announced. */
export class AnnouncedAddresses {
  #addresses: readonly string[] = [];

  get all(): readonly string[] {
    return this.#addresses;
  }

  add(address: string): void {
    if (parseAddress(address) !== address) return;
    const others = this.#addresses.filter((other) => other !== address);
    this.#addresses = [...others, address].slice(-limits.votersMax);
  }
}

/** Announces an address that is not in the seed list, for as long as the cluster awaits seeds. */
export async function announceUnlistedAddress(
  node: Node,
  deps: InstanceDeps,
  isOver: () => boolean,
): Promise<void> {
  const { seeds = [], seedUrls } = deps.options;
  const address = deps.address.toLowerCase();
  if (seedUrls === undefined || seeds.includes(address)) return;
  const { shutdownSignal: signal } = deps;
  while (!isOver()) {
    const { files, lineage, membership } = node.view();
    if (lineage !== null && listSlots(files).every(({ memberId }) => memberId !== '')) return;
    const members = [...membership.addresses.values()];
    const awaited = seeds.filter((seed) => !members.includes(seed));
    await probeNodes({ deps, nodeId: node.id }, awaited, signal, address);
    await pause(deps.env.clock, announceIntervalMs, signal);
  }
}

/** Returns true if no node seems to run at an address. One that rejects queries still holds it. */
function isVacant(response: DiscoveryResponse | undefined): boolean {
  if (response?.kind !== 'failed') return false;
  const { code, message } = response.error;
  const isRejection = code === 'ERR_ACCESS_DENIED' || code === 'ERR_WRONG_CLUSTER';
  return !isRejection && !message.includes(loadingReason);
}

/**
 * Lets each empty node that has left a seed's address stand for that seed, unless another node runs
 * there or claims it too. A moved member is added under its new address. Pure.
 *
 * @param formerSeed The seed that this node was, if it has moved.
 * @returns The address under which this node takes part, and the other seeds' responses.
 */
export function resolveMovedSeeds(
  { address, nodeId, seeds }: Pick<SeedPlan, 'address' | 'nodeId' | 'seeds'>,
  formerSeed: string | null,
  responses: Responses,
): { readonly address: string; readonly responses: Responses } {
  const resolved = new Map([...responses].filter(([at]) => seeds.includes(at)));
  const vacant = seeds.filter((seed) => isVacant(responses.get(seed)));
  const seenIds = new Set([nodeId]);
  for (const response of resolved.values())
    if (response.kind === 'responded') seenIds.add(response.nodeId);
  const claims: { readonly seed: string; readonly response: DiscoveryResponse | null }[] =
    formerSeed === null ? [] : [{ seed: formerSeed, response: null }];
  for (const [at, response] of responses) {
    if (response.kind === 'failed' || seenIds.has(response.nodeId)) continue;
    if (response.seeds.join() !== seeds.join() || vacant.length === 0) continue;
    seenIds.add(response.nodeId);
    if (response.belongsToCluster) resolved.set(at, response);
    else if (response.formerSeed) claims.push({ seed: response.formerSeed, response });
  }
  let own = address;
  for (const seed of vacant) {
    const [claim, rival] = claims.filter((each) => each.seed === seed);
    if (claim === undefined || rival !== undefined) continue;
    if (claim.response === null) {
      own = seed;
      resolved.delete(seed);
    } else resolved.set(seed, claim.response);
  }
  return { address: own, responses: resolved };
}
