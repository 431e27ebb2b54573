import { startNode } from 'doozer/node';

const node = await startNode();
const client = await node.connect();
await client.set('/a', 'x');
await client.close();
await node.stop();
