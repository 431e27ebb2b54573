export { startCluster } from './start-cluster.ts';
export { startNode } from './start-node.ts';
export type {
  ClientOfNode,
  LogLine,
  NodeBackup,
  NodeTls,
  RunningCluster,
  RunningNode,
  StartClusterOptions,
  StartNodeOptions,
} from './types.ts';
