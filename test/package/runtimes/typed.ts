import { type Client, ClusterError, connect } from 'doozer';
import { startCluster } from 'doozer/node';

async function main(): Promise<void> {
  const cluster = await startCluster(1);
  const client: Client = await cluster.connect();
  // @ts-expect-error The types must be real, not `any`.
  const wrong: string = client.floor;
  const error = await client.set('/a b', String(wrong)).catch((thrown: unknown) => thrown);
  await (await connect(cluster.uri)).close();
  await cluster.stop();
  if (!(error instanceof ClusterError))
    throw new Error('the library has two copies of ClusterError');
}

void main();
