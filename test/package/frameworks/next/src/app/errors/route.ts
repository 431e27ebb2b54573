import { ClusterError, InvalidValueError } from 'doozer';
import { z } from 'zod';
import { getClient } from '../../doozer';

export async function GET() {
  const client = await getClient();
  const path = '/config/shop.yaml';
  return Response.json([
    await client.set(path, '', { ifAbsent: true }).catch((error) => error instanceof ClusterError),
    await client.config(path, z.never()).catch((error) => error instanceof InvalidValueError),
  ]);
}
