// The data that every node has before the rows begin.
import { put } from '../../src/client/index.ts';
import { lastingLeaseMs, type RealCluster } from './real-cluster.ts';

export const storedNames = ['ant', 'bee', 'cow', 'dog', 'elk'];
export const storedBodies = storedNames.map((name) => `body-of-${name}`);

export type Stored = {
  /** A revision at which all the data exists. */
  readonly revision: number;
  /** Holds the lock `held` and leads the election `held`. */
  readonly lease: number;
};

/** The file of a service instance, to which nothing connects. */
export const formatInstance = (port: number): string =>
  JSON.stringify({ address: `127.0.0.1:${port}`, static: true });

export async function storeData(cluster: RealCluster): Promise<Stored> {
  const stored = await cluster.use(async (client) => {
    const { id: lease } = await client.grant(lastingLeaseMs, { keep: false });
    await client.createNumbered('/lock/held/', 'holder', { lease });
    await client.createNumbered('/election/held/', 'holder', { lease });
    await client.keys('stored').next();
    const { revision } = await client.transact({
      ifTrue: [
        ...storedNames.map((name, i) => put(`/stored/${name}`, storedBodies[i])),
        put('/service/web/instance', formatInstance(8080)),
        put('/route/shop.test', '{"/":{"service":"web"}}'),
        put('/config/shop.yaml', 'discount: 0.1'),
        put('/config/stored.json', '{"discount": 0.25}'),
        put('/flags/new-cart', '100'),
      ],
    });
    return { revision, lease };
  });
  // A follower saves the commit index only with a later entry.
  await cluster.use((client) => client.nop());
  await cluster.untilServing();
  return stored;
}
