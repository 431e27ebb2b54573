import {
  type Advice,
  getAdvice,
  type Lineage,
  limits,
  must,
  type NodeId,
} from '../../../base/index.ts';
import type { Obstacle } from '../../../core/health/index.ts';
import { getMemberId, readRoster, toEtcdId } from '../../../core/roster/index.ts';
import {
  createEtcdRequestLimits,
  type EtcdRequestLimits,
  type EtcdState,
  isEtcdLoading,
} from '../../../core/tree/index.ts';
import type { Clock } from '../../../io/interfaces/index.ts';
import type { EtcdError, ResponseHeader } from '../../../protocol/etcd/index.ts';
import type { NodeHandle } from '../../node/index.ts';
import type { Server } from '../rpc/index.ts';
import { OwnMember } from './cluster/own-member.ts';
import { divergedError, importingError, notEnabledError, startingError } from './errors.ts';
import { LimitLog } from './rejections.ts';
import { StartupGate } from './startup-gate.ts';
import { EtcdStats } from './stats.ts';
import { EtcdWatchHub } from './watch/hub.ts';

/** What all services of one node share. */
export class ServiceContext {
  readonly server: Server;
  /** The unrestricted node. Check the client's permissions before passing on anything from it. */
  readonly node: NodeHandle;
  readonly clock: Clock;
  readonly stats = new EtcdStats();
  readonly advice: Advice;
  readonly limitLog: LimitLog;
  readonly watchHub: EtcdWatchHub;
  readonly startupGate: StartupGate;
  /** The largest request message in each encoding. */
  readonly messageBytesMax: { readonly grpc: number; readonly json: number };
  readonly ownMember: OwnMember;
  #lineage: Lineage | null = null;
  #clusterId = 0n;

  constructor(server: Server) {
    const { clock, logger } = server.environment;
    this.server = server;
    this.node = server.node;
    this.clock = clock;
    this.advice = getAdvice(server.host?.program);
    this.limitLog = new LimitLog(clock, logger);
    this.watchHub = new EtcdWatchHub(server);
    this.startupGate = new StartupGate(this.node, clock);
    const extraBytes = Math.max(0, server.limits.etcdRequestBytesMax - limits.etcdRequestBytesMax);
    this.messageBytesMax = {
      grpc: limits.grpcMessageBytesMax + extraBytes,
      json: limits.etcdJsonBytesMax + Math.ceil((extraBytes * 4) / 3),
    };
    this.ownMember = new OwnMember(this.node);
  }

  /** Returns this node's latest etcd state. */
  etcdState(): EtcdState {
    return must(this.node.view().etcd, 'calls are admitted only once the etcd API is enabled');
  }

  /** Returns this node's limits. */
  getRequestLimits(): EtcdRequestLimits {
    const { etcdRequestBytesMax, etcdTxnOperationsMax } = this.server.limits;
    return createEtcdRequestLimits(etcdRequestBytesMax, etcdTxnOperationsMax);
  }

  getMemberId(id: NodeId): bigint {
    return getMemberId(readRoster(this.node.view()), id);
  }

  header(revision: number = this.etcdState().revision): ResponseHeader {
    const { lineage } = this.node.view();
    if (lineage !== this.#lineage) {
      this.#lineage = lineage;
      this.#clusterId = toEtcdId(lineage?.clusterId ?? '');
    }
    const raftTerm = this.node.feed.committed.term;
    return { clusterId: this.#clusterId, memberId: this.ownMember.id, revision, raftTerm };
  }

  /** Returns the reasons why this node cannot serve, including those of the etcd port. */
  obstacles(): readonly Obstacle[] {
    return this.server.obstacles(!this.startupGate.isOpen || this.node.view().etcd === null);
  }

  /** Returns the error with which this node rejects all calls at the moment, or `null`. */
  getUnavailableError(): EtcdError | null {
    if (!this.node.isServing()) return divergedError;
    if (!this.startupGate.isOpen) return startingError;
    const state = this.node.view();
    if (state.etcd === null) return notEnabledError;
    return isEtcdLoading(state) ? importingError : null;
  }
}
