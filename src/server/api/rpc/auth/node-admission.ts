// Nodes without a secret reach each other as anonymous clients. This file tells them from other
// clients once etcd's authentication is enabled (docs/reference/etcd-users.md), or if the node serves
// only local clients (docs/reference/doozer-etcd.md).
import { isLoopback, type NodeId, unmapIpv4Address } from '../../../../base/index.ts';
import {
  clusterNameFile,
  compileGlob,
  etcdSourceFile,
  nodesDirectory,
  rosterFile,
} from '../../../../core/paths/index.ts';
import { listPeerAddresses, readRoster } from '../../../../core/roster/index.ts';
import {
  findUserAccess,
  getEtcdAuth,
  isEtcdAuthEnabled,
  operatorName,
} from '../../../../core/tree/index.ts';
import type { NodeHandle } from '../../../node/index.ts';
import { readSlots } from '../common/health.ts';
import {
  AuthDependentPermissions,
  type ClientPermissions,
  createDeniedPermissions,
  createPermissions,
} from './permissions.ts';
import { Scope } from './scope.ts';
import type { Secrets } from './secrets.ts';

/** A certificate from the peers' CA that allows server authentication. */
export type NodeCertificate = {
  readonly commonName: string | null;
  /** True if it has the same subject as this node's certificate. */
  readonly hasOwnSubject: boolean;
  readonly isValidFor: (address: string) => boolean;
  /** Returns true if the node at `address` is known to present the same subject. */
  readonly isSubjectAt: (address: string) => boolean;
};

/** A WebSocket client, which may be a node. Nodes use no other protocol. */
export type PossibleNode = { readonly certificate: NodeCertificate | null };

export type NodeAdmissionDeps = {
  readonly node: NodeHandle;
  readonly secrets: Secrets;
  readonly hasPeerCa?: boolean | undefined;
  readonly ignoresUserCertificates?: boolean | undefined;
  /** If set, clients without credentials are served only from the addresses that it accepts. */
  readonly isMemberMachine?: ((address: string) => boolean) | undefined;
  /** The initial members, which join again after a restore. */
  readonly seeds?: readonly string[] | undefined;
};

const remedy = 'start all nodes with the same DOOZERD_PEER_SECRET';

const openPeerPortText = `any client could pose as a node; ${remedy}, or with a CA for peers (--tls-ca, --peer-trusted-ca-file)`;

export const joinRequirementText =
  'a place from "etcdctl member add", or the same DOOZERD_PEER_SECRET on all nodes';

/** The name of a client that may be a node. It can read what it needs to join, or to confirm its removal. */
export const candidateName = 'node:candidate';
const candidateScope = new Scope(
  [clusterNameFile, etcdSourceFile, rosterFile, `${nodesDirectory}/**`].flatMap(
    (text) => compileGlob(text) ?? [],
  ),
  [],
  candidateName,
);

export class NodeAdmission {
  readonly #deps: NodeAdmissionDeps;
  readonly #anonymous: ClientPermissions;
  readonly #remote: ClientPermissions;

  constructor(deps: NodeAdmissionDeps, anonymous: ClientPermissions) {
    this.#deps = deps;
    this.#anonymous = anonymous;
    const needed = "a secret, or a client on a member's machine, because all client URLs are local";
    this.#remote = createDeniedPermissions(deps.node, '', needed);
  }

  /** Returns why authentication would cut off some of the nodes, or `null`. */
  findObstacle(hasReplicas: boolean): string | null {
    const { hasPeerCa, secrets } = this.#deps;
    if (secrets.rw !== '') return null;
    if (hasReplicas) return `replicas would lose their access; ${remedy}`;
    const isAlone = this.#memberAddresses.length === 1 && this.#awaitedSeeds.length === 0;
    return hasPeerCa || isAlone || this.#isOnOneMachine ? null : openPeerPortText;
  }

  /** Returns the permissions of a client without a secret. */
  getPermissions(
    address: string,
    program = '',
    possibleNode: PossibleNode | null = null,
  ): ClientPermissions {
    const { isMemberMachine, node, secrets } = this.#deps;
    const certificate = possibleNode?.certificate ?? null;
    // The name proves nothing. It only gives other programs the usual denial.
    const claimsToBeNode = possibleNode !== null && program.startsWith('doozerd');
    if (secrets.rw !== '' || (certificate === null && !claimsToBeNode))
      return isMemberMachine?.(address) === false ? this.#remote : this.#anonymous;
    return new AuthDependentPermissions(node, ({ tokenKey }) => {
      if (tokenKey === null || !this.#mayBeNode(address, certificate)) return this.#anonymous;
      const addresses = [...this.#memberAddresses, ...this.#awaitedSeeds];
      if (
        certificate !== null &&
        this.#isIdentified(certificate) &&
        addresses.some(certificate.isValidFor)
      )
        return createPermissions(node, operatorName, null);
      return claimsToBeNode
        ? createPermissions(node, candidateName, candidateScope)
        : this.#anonymous;
    });
  }

  /** Returns true if the access of this certificate depends on whether a member has its subject. */
  needsIdentification(certificate: NodeCertificate): boolean {
    return this.#isEnforced && this.#mayBeNode('', certificate) && !this.#isIdentified(certificate);
  }

  /** The addresses at which an operator has placed nodes. */
  get nodeAddresses(): string[] {
    const { entries } = readRoster(this.#deps.node.view());
    const listed = entries.flatMap(({ peerUrls }) => listPeerAddresses(peerUrls));
    return [...new Set([...this.#memberAddresses, ...this.#awaitedSeeds, ...listed])];
  }

  /**
   * Returns the reason to reject a peer link before its own handshake, or `null`.
   *
   * @param isValidForSource True if the certificate names the peer's source address. As in etcd, that
   * suffices, because this node may have missed the addition of the member that is now its leader.
   */
  checkPeer(
    address: string,
    certificate: NodeCertificate | null,
    isValidForSource: boolean,
  ): string | null {
    const { node } = this.#deps;
    if (!this.#isEnforced) return null;
    const hasPeers = [...node.status().raft.membership.addresses.keys()].some(
      (id) => id !== node.id,
    );
    if (!this.#mayBeNode(address, certificate))
      return `authentication is enabled, and this peer is not verified; ${remedy}`;
    if (certificate !== null && !isValidForSource && !this.#isIdentified(certificate))
      return `authentication is enabled, and this certificate is neither a member's nor valid for ${unmapIpv4Address(address)}; add that address to it, or ${remedy}`;
    // A node that was removed needs a link to find that out.
    return hasPeers || readRoster(node.view()).removedNodeIds.length > 0
      ? null
      : 'authentication is enabled, and this node has no peers';
  }

  /** Returns the node if a candidate may join it, because an operator has reserved its address. */
  admitJoin({
    nodeId,
    address,
  }: {
    readonly nodeId: NodeId;
    readonly address: string;
  }): NodeHandle | null {
    const { node } = this.#deps;
    // The join of a member changes its address, so it may not take a place that is meant for a new node.
    const currentAddress = node.status().raft.membership.addresses.get(nodeId);
    const isNew = currentAddress === undefined;
    const isReserved = readRoster(node.view()).entries.some(
      (entry) =>
        entry.nodeId === (isNew ? null : nodeId) &&
        listPeerAddresses(entry.peerUrls).includes(address.toLowerCase()),
    );
    const isExpected = isNew ? this.#awaitedSeeds.includes(address) : address === currentAddress;
    return isReserved || isExpected ? node : null;
  }

  #mayBeNode(address: string, certificate: NodeCertificate | null): boolean {
    if (!this.#deps.hasPeerCa)
      return this.#isOnOneMachine && (address === '::1' || isLoopback(unmapIpv4Address(address)));
    // Many clusters have one CA for nodes and users.
    return (
      certificate !== null &&
      (certificate.hasOwnSubject || this.#findUser(certificate)?.isRoot !== false)
    );
  }

  /** Returns true if the certificate is known to belong to a member or an operator. */
  #isIdentified(certificate: NodeCertificate): boolean {
    return (
      certificate.hasOwnSubject ||
      (!this.#deps.ignoresUserCertificates && this.#findUser(certificate)?.isRoot === true) ||
      this.nodeAddresses.some(certificate.isSubjectAt)
    );
  }

  #findUser({ commonName }: NodeCertificate): ReturnType<typeof findUserAccess> {
    return findUserAccess(getEtcdAuth(this.#deps.node.view()), commonName ?? '');
  }

  get #isEnforced(): boolean {
    return this.#deps.secrets.rw === '' && isEtcdAuthEnabled(this.#deps.node.view());
  }

  get #memberAddresses(): string[] {
    return [...this.#deps.node.status().raft.membership.addresses.values()];
  }

  /** The cluster serves once a majority of its seeds has joined, and keeps empty slots for the others. */
  get #awaitedSeeds(): readonly string[] {
    const { node, seeds = [] } = this.#deps;
    if (readSlots(node.view()).emptySlots.length === 0) return [];
    const members = this.#memberAddresses;
    const { removedAddresses } = readRoster(node.view());
    return seeds.filter(
      (seed) => !members.includes(seed) && !removedAddresses.includes(seed.toLowerCase()),
    );
  }

  get #isOnOneMachine(): boolean {
    return this.#memberAddresses.every((address) => isLoopback(address.replace(/:\d+$/, '')));
  }
}
