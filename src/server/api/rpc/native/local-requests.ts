import { must, truncateForMessage } from '../../../../base/index.ts';
import type { NativeReply, NativeRequest, NodeHealth } from '../../../../protocol/native/index.ts';
import type { ClientConnection } from '../common/client-connection.ts';
import {
  type ClientPort,
  disconnect,
  disconnectAccount,
  listConnectionReports,
} from '../common/open-connections.ts';
import { createNodeReport, homeReply, type NodeInfo } from './answers.ts';
import { readLostValues } from './lost-values.ts';

/** A request about this node itself, which is served synchronously. */
type LocalRequest = Extract<
  NativeRequest,
  {
    readonly kind:
      | 'status'
      | 'health'
      | 'logLevel'
      | 'home'
      | 'lostValues'
      | 'connections'
      | 'disconnect'
      | 'disconnectAccount';
  }
>;

export type LocalRequestDeps = {
  readonly nodeInfo: NodeInfo;
  readonly health: () => NodeHealth;
  /** The listeners that accept clients. */
  readonly clientPorts: Iterable<ClientPort>;
};

export function handleLocalRequest(
  request: LocalRequest,
  client: ClientConnection,
  { nodeInfo, health, clientPorts }: LocalRequestDeps,
): NativeReply {
  const { kind, tag } = request;
  const { node } = client;
  switch (kind) {
    case 'status':
      return { kind, tag, report: createNodeReport(node.status(), nodeInfo) };
    case 'health':
      return { kind, tag, report: createNodeReport(node.status(), nodeInfo), health: health() };
    case 'logLevel': {
      const { level } = request;
      if (level !== null) {
        nodeInfo.host?.setLogLevel(level);
        client.audit(`log level ${level}`);
      }
      return { kind, tag, level: nodeInfo.host?.logLevel() ?? 'info' };
    }
    case 'home':
      return homeReply(tag, node, nodeInfo);
    case 'lostValues':
      return {
        kind,
        tag,
        ...readLostValues(
          must(client.operatorNode, 'only an operator may list lost values'),
          request,
        ),
      };
    case 'connections':
      return { kind, tag, connections: listConnectionReports(client, clientPorts) };
    case 'disconnectAccount': {
      const connections = disconnectAccount(clientPorts, request.name);
      const what = `disconnect account ${truncateForMessage(request.name)}`;
      client.audit(what, `${connections.length} closed`);
      return { kind: 'connections', tag, connections };
    }
    case 'disconnect': {
      const { address, port } = request;
      const connections = disconnect(client, clientPorts, address, port);
      const where =
        port === null
          ? truncateForMessage(address)
          : `${truncateForMessage(address)}, port ${port}`;
      client.audit(`disconnect ${where}`, `${connections.length} closed`);
      return { kind: 'connections', tag, connections };
    }
  }
}
