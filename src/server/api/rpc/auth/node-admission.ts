// Nodes without a secret reach each other as anonymous clients. This file tells them from other
// clients once etcd's authentication is enabled (docs/reference/etcd-users.md), or if the node serves
// only local clients (docs/reference/doozer-etcd.md).
import { isLoopback, type NodeId, parseNodeId, unmapIpv4Address } from '../../../../base/index.ts';
import {
  clusterNameFile,
  compileGlob,
  etcdDigestFile,
  etcdSourceFile,
  nodesDirectory,
  rosterFile,
} from '../../../../core/paths/index.ts';
import {
  listPeerAddresses,
  readPublishedLines,
  readRoster,
} from '../../../../core/roster/index.ts';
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

/** A certificate from the peers' CA that would suit a peer. */
type NodeCertificate = {
  readonly commonName: string | null;
  /** True if it has the same subject as this node's certificate. */
  readonly hasOwnSubject: boolean;
  readonly isValidFor: (address: string) => boolean;
  /** Returns true if the node at `address` is known to present the same subject. */
  readonly isSubjectAt: (address: string) => boolean;
};

/**
 * The result of checking the credentials that the members agree on by themselves. They are `missing`
 * only if authentication is enabled, which a restarted node knows before it has applied its log.
 */
export type MemberEvidence = 'valid' | 'missing' | 'notExpected';

/** A WebSocket client, which may be a node. Nodes use no other protocol. */
export type PossibleNode = {
  readonly certificate: NodeCertificate | null;
  readonly evidence: MemberEvidence;
};

export type NodeAdmissionDeps = {
  readonly node: NodeHandle;
  readonly secrets: Secrets;
  readonly hasPeerCa?: boolean | undefined;
  readonly ignoresUserCertificates?: boolean | undefined;
  /** If set, clients without credentials are served only from the addresses that it accepts. */
  readonly isMemberMachine?: ((address: string) => boolean) | undefined;
  /** Returns true if the member has opened a peer link from that IP address. */
  readonly isLinkedFrom?: ((id: NodeId, address: string) => boolean) | undefined;
  /** The initial members, which join again after a restore. */
  readonly seeds?: readonly string[] | undefined;
};

const remedy = 'start all nodes with the same DOOZERD_PEER_SECRET';

/** These releases send no `MemberEvidence`, and reject plain peers once authentication is enabled. */
const releaseWithoutEvidence = /^0\.[0-4]\./;

export const joinRequirementText =
  'a place from "etcdctl member add", or the same DOOZERD_PEER_SECRET on all nodes';

/** The name of a client that may be a node. It can read what it needs to join, or to confirm its removal. */
export const candidateName = 'node:candidate';
const candidateScope = new Scope(
  [clusterNameFile, etcdDigestFile, etcdSourceFile, rosterFile, `${nodesDirectory}/**`].flatMap(
    (text) => compileGlob(text) ?? [],
  ),
  [],
  candidateName,
);

export class NodeAdmission {
  readonly #deps: NodeAdmissionDeps;
  readonly #anonymous: ClientPermissions;
  readonly #remote: ClientPermissions;
  readonly #replica: ClientPermissions;

  constructor(deps: NodeAdmissionDeps, anonymous: ClientPermissions) {
    this.#deps = deps;
    this.#anonymous = anonymous;
    const needed =
      "a secret, or a client on a member's machine, because all client URLs are local or the system's CAs verify peers";
    this.#remote = createDeniedPermissions(deps.node, '', needed);
    this.#replica = createDeniedPermissions(
      deps.node,
      '',
      'the same DOOZERD_PEER_SECRET on the replica and on all members',
    );
  }

  /** Returns why authentication would cut off some of the nodes, or `null`. */
  findObstacle(hasReplicas: boolean): string | null {
    const { hasPeerCa, node, secrets } = this.#deps;
    if (secrets.rw !== '') return null;
    if (hasReplicas) return `replicas would lose their access; ${remedy}`;
    if (hasPeerCa || this.#isOnOneMachine) return null;
    for (const [id, address] of node.status().raft.membership.addresses) {
      const [release = ''] = readPublishedLines(node.view(), id, 'version');
      if (id !== node.id && releaseWithoutEvidence.test(release))
        return `the member at ${address} runs ${release}, and would reject its peers; upgrade it, or ${remedy}`;
    }
    return null;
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
    const isRemote = isMemberMachine?.(address) === false;
    if (secrets.rw !== '' || (certificate === null && !claimsToBeNode))
      return isRemote ? this.#remote : this.#anonymous;
    const isProven = possibleNode?.evidence === 'valid';
    const isOutsider = isRemote && !isProven && !this.#isLinkedMember(address, program);
    return new AuthDependentPermissions(node, ({ tokenKey }) => {
      if (tokenKey === null && !isOutsider) return this.#anonymous;
      if (tokenKey !== null) {
        if (!this.#mayBeNode(certificate)) return this.#anonymous;
        if (isProven || this.#isOperator(certificate))
          return createPermissions(node, operatorName, null);
      }
      if (!claimsToBeNode) return isRemote ? this.#remote : this.#anonymous;
      return program.startsWith('doozerd replica')
        ? this.#replica
        : createPermissions(node, candidateName, candidateScope);
    });
  }

  /** A member connects from an unlisted address if it has moved, or has several. */
  #isLinkedMember(address: string, program: string): boolean {
    const id = parseNodeId(program.slice('doozerd '.length));
    return id !== null && this.#deps.isLinkedFrom?.(id, address) === true;
  }

  #isOperator(certificate: NodeCertificate | null): boolean {
    return (
      certificate !== null &&
      this.#isIdentified(certificate) &&
      [...this.#memberAddresses, ...this.#awaitedSeeds].some(certificate.isValidFor)
    );
  }

  /** Returns true if the access of this certificate depends on whether a member has its subject. */
  needsIdentification(certificate: NodeCertificate): boolean {
    return this.#isEnforced && this.#mayBeNode(certificate) && !this.#isIdentified(certificate);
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
    { certificate, evidence }: PossibleNode,
    isValidForSource: boolean,
  ): string | null {
    const { hasPeerCa, node } = this.#deps;
    if (!this.#isEnforced && (hasPeerCa || evidence !== 'missing')) return null;
    if (evidence === 'valid' && this.#mayBeNode(certificate)) return null;
    const hasPeers = [...node.status().raft.membership.addresses.keys()].some(
      (id) => id !== node.id,
    );
    const isLocal = address === '::1' || isLoopback(unmapIpv4Address(address));
    if (!hasPeerCa && !(isLocal && this.#isOnOneMachine))
      return 'authentication is enabled, and this node is not known as a member yet; if this persists, check its URL in "etcdctl member list"';
    if (!this.#mayBeNode(certificate))
      return `authentication is enabled, and this peer is not verified; ${remedy}`;
    if (certificate !== null && !isValidForSource && !this.#isIdentified(certificate))
      return `authentication is enabled, and this certificate is neither a member's nor valid for ${unmapIpv4Address(address)}; add that address to it, or ${remedy}`;
    // A node that was removed needs a link to find that out.
    return hasPeers || !this.#isEnforced || readRoster(node.view()).removedNodeIds.length > 0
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
    // The join itself then fails, with the advice that applies to such a node.
    if (readRoster(node.view()).removedNodeIds.includes(nodeId)) return node;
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

  #mayBeNode(certificate: NodeCertificate | null): boolean {
    if (!this.#deps.hasPeerCa) return true;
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
