// The entry point of `doozer/node`: runs nodes in a worker thread of the calling program.
// `startNode` starts one node, and `startCluster` an in-memory cluster for tests. Everything
// exported here is public API. No signal handlers are installed, and a failed start leaves nothing
// running.
export { startCluster } from './start-cluster.ts';
export { startNode } from './start-node.ts';
export type {
  AdvanceOptions,
  ClientOfNode,
  ClientOfNode as NodeClientOptions,
  ClusterNode,
  LogLine,
  NodeBackup,
  NodeTls,
  RunningCluster,
  RunningNode,
  StartClusterOptions,
  StartNodeOptions,
} from './types.ts';
