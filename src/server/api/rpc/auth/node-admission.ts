// Collects the facts about a connection for the tables of `node-rules.ts`, and grants the result.
import { isLoopback, type NodeId, parseNodeId, unmapIpv4Address } from '../../../../base/index.ts';
import {
  clusterNameFile,
  compileGlob,
  etcdDigestFile,
  etcdSeedsFile,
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
  type CertificateClass,
  type ClientFacts,
  type ClientRole,
  classifyClient,
  classifyPeer,
  type MemberProof,
  type PeerVerdict,
} from './node-rules.ts';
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

/** A WebSocket client, which may be a node. Nodes use no other protocol. */
export type PossibleNode = {
  readonly certificate: NodeCertificate | null;
  readonly proof: MemberProof;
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

/** These releases send no `MemberProof`, and reject plain peers once authentication is enabled. */
const releaseWithoutProof = /^0\.[0-4]\./;

export const joinRequirementText =
  'a place from "etcdctl member add", or the same DOOZERD_PEER_SECRET on all nodes';

/** The name of a client that may be a node. It can read what it needs to join, or to confirm its removal. */
export const candidateName = 'node:candidate';
const candidateScope = new Scope(
  [
    clusterNameFile,
    etcdDigestFile,
    etcdSeedsFile,
    etcdSourceFile,
    rosterFile,
    `${nodesDirectory}/**`,
  ].flatMap((text) => compileGlob(text) ?? []),
  [],
  candidateName,
);

const refusalByVerdict: Record<Exclude<PeerVerdict, 'accepted'>, (source: string) => string> = {
  notKnownYet: () =>
    'this node is not known as a member yet; if this persists, check its URL in "etcdctl member list"',
  notVerified: () => `this peer is not verified; ${remedy}`,
  foreignCertificate: (source) =>
    `this certificate is neither a member's nor valid for ${source}; add that address to it, or ${remedy}`,
  notExpected: () => 'this node has no peers',
};

export class NodeAdmission {
  readonly #deps: NodeAdmissionDeps;
  readonly #permissionsByRole: Record<ClientRole, ClientPermissions>;

  constructor(deps: NodeAdmissionDeps, anonymous: ClientPermissions) {
    const { node } = deps;
    this.#deps = deps;
    this.#permissionsByRole = {
      operator: createPermissions(node, operatorName, null),
      candidate: createPermissions(node, candidateName, candidateScope),
      anonymous,
      deniedRemote: createDeniedPermissions(
        node,
        '',
        "a secret, or a client on a member's machine, because all client URLs are local or the system's CAs verify peers",
      ),
      deniedReplica: createDeniedPermissions(
        node,
        '',
        'the same DOOZERD_PEER_SECRET on the replica and on all members',
      ),
    };
  }

  /** Returns why authentication would cut off some of the nodes, or `null`. */
  findObstacle(hasReplicas: boolean): string | null {
    const { hasPeerCa, node, secrets } = this.#deps;
    if (secrets.rw !== '') return null;
    if (hasReplicas) return `replicas would lose their access; ${remedy}`;
    if (hasPeerCa || this.#isOnOneMachine) return null;
    for (const [id, address] of node.status().raft.membership.addresses) {
      const [release = ''] = readPublishedLines(node.view(), id, 'version');
      if (id !== node.id && releaseWithoutProof.test(release))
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
    const { certificate, proof } = possibleNode ?? { certificate: null, proof: 'notExpected' };
    const { statedRole, machine } = this.#describeClient(
      address,
      possibleNode === null ? '' : program,
    );
    const select = (): ClientPermissions => {
      const facts = { ...this.#describeCredentials(certificate), proof, statedRole, machine };
      return this.#permissionsByRole[classifyClient(facts)];
    };
    const dependsOnUsers =
      this.#deps.secrets.rw === '' && (certificate !== null || statedRole !== 'none');
    return dependsOnUsers ? new AuthDependentPermissions(this.#deps.node, select) : select();
  }

  /** Returns true if the access of this certificate depends on whether a member has its subject. */
  needsIdentification(certificate: NodeCertificate): boolean {
    const facts = this.#describeCredentials(certificate);
    return facts.protection === 'users' && facts.certificate === 'unknown';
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
   * @param isValidForSource True if the certificate names the peer's source address.
   */
  checkPeer(
    address: string,
    { certificate, proof }: PossibleNode,
    isValidForSource: boolean,
  ): string | null {
    const { node } = this.#deps;
    const source = unmapIpv4Address(address);
    const memberIds = [...node.status().raft.membership.addresses.keys()];
    const verdict = classifyPeer({
      ...this.#describeCredentials(certificate),
      proof,
      isValidForSource,
      isAllLocal: (source === '::1' || isLoopback(source)) && this.#isOnOneMachine,
      expectsPeers:
        memberIds.some((id) => id !== node.id) || readRoster(node.view()).removedNodeIds.length > 0,
    });
    return verdict === 'accepted'
      ? null
      : `authentication is enabled, and ${refusalByVerdict[verdict](source)}`;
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

  /** A node calls itself `doozerd ID` or `doozerd replica`. */
  #describeClient(address: string, program: string): Pick<ClientFacts, 'statedRole' | 'machine'> {
    const { isLinkedFrom, isMemberMachine } = this.#deps;
    const isTrusted = isMemberMachine?.(address) !== false;
    if (!program.startsWith('doozerd'))
      return { statedRole: 'none', machine: isTrusted ? 'trusted' : 'remote' };
    const statedRole = program.startsWith('doozerd replica') ? 'replica' : 'member';
    if (isTrusted) return { statedRole, machine: 'trusted' };
    const id = parseNodeId(program.slice('doozerd '.length));
    return {
      statedRole,
      machine: id !== null && isLinkedFrom?.(id, address) ? 'linked' : 'remote',
    };
  }

  #describeCredentials(
    certificate: NodeCertificate | null,
  ): Pick<ClientFacts, 'certificate' | 'protection'> {
    const { node, secrets } = this.#deps;
    const withoutSecret = isEtcdAuthEnabled(node.view()) ? 'users' : 'none';
    return {
      protection: secrets.rw === '' ? withoutSecret : 'secret',
      certificate: this.#classifyCertificate(certificate),
    };
  }

  #classifyCertificate(certificate: NodeCertificate | null): CertificateClass {
    const { hasPeerCa, ignoresUserCertificates, node } = this.#deps;
    if (!hasPeerCa) return 'notChecked';
    if (certificate === null) return 'none';
    const user = findUserAccess(getEtcdAuth(node.view()), certificate.commonName ?? '');
    if (!certificate.hasOwnSubject && user?.isRoot === false) return 'user';
    const isIdentified =
      certificate.hasOwnSubject ||
      (!ignoresUserCertificates && user?.isRoot === true) ||
      this.nodeAddresses.some(certificate.isSubjectAt);
    if (!isIdentified) return 'unknown';
    const addresses = [...this.#memberAddresses, ...this.#awaitedSeeds];
    return addresses.some(certificate.isValidFor) ? 'member' : 'identified';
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
