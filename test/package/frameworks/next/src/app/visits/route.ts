import { getClient } from '../../doozer';

export async function POST() {
  const client = await getClient();
  return Response.json(await client.withLock('/lock/visits', () => client.count('/visits', 1)));
}
