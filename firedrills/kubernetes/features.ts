import { randomBytes } from 'node:crypto';
import type { Reporter } from '../support/reporter.ts';
import { expect, nowMs, until } from '../support/wait.ts';
import type { ControlPlane } from './control-plane.ts';
import type { Store } from './store.ts';

export type Deployed = {
  readonly kubernetes: ControlPlane;
  readonly store: Store;
  readonly reporter: Reporter;
};

type Metadata = { readonly name: string; readonly resourceVersion: string };
export type ObjectList = {
  readonly metadata: { readonly continue?: string; readonly remainingItemCount?: number };
  readonly items: readonly { readonly metadata: Metadata }[];
};

/** The path of a core resource in a namespace. */
export const resourcePath = (namespace: string, resource: string): string =>
  `/api/v1/namespaces/${namespace}/${resource}`;

const pollMs = 250;
const pagedObjects = 120;
const pageSize = 25;
const consistentLists = 20;

const apply = (kubernetes: ControlPlane, ...items: object[]): Promise<string> =>
  kubernetes.kubectl(
    ['apply', '-f', '-'],
    JSON.stringify({ apiVersion: 'v1', kind: 'List', items }),
  );

export const createNamespace = ({ api }: ControlPlane, name: string): Promise<unknown> =>
  api.json('POST', '/api/v1/namespaces', { metadata: { name } });

/** Applies a deployment, and waits until the controllers have created its pods. */
export async function applyDeployment(
  { kubernetes, reporter }: Deployed,
  replicas: number,
  namespace = 'shop',
): Promise<void> {
  const labels = { app: 'web' };
  const containers = [{ name: 'web', image: 'web' }];
  await apply(kubernetes, {
    apiVersion: 'apps/v1',
    kind: 'Deployment',
    metadata: { name: 'web', namespace },
    spec: {
      replicas,
      selector: { matchLabels: labels },
      template: { metadata: { labels }, spec: { containers } },
    },
  });
  const hasPods = async () => {
    const { items } = await kubernetes.api.json<ObjectList>('GET', resourcePath(namespace, 'pods'));
    return items.length === replicas ? true : null;
  };
  await until(`the deployment to have ${replicas} pods`, 60_000, hasPods, pollMs);
  reporter.log(`kubectl apply: the controllers created ${replicas} pods for a deployment`);
}

export async function createCustomResource({ kubernetes, reporter }: Deployed): Promise<void> {
  const openAPIV3Schema = { type: 'object', properties: { colour: { type: 'string' } } };
  await apply(kubernetes, {
    apiVersion: 'apiextensions.k8s.io/v1',
    kind: 'CustomResourceDefinition',
    metadata: { name: 'widgets.example.com' },
    spec: {
      group: 'example.com',
      scope: 'Namespaced',
      names: { plural: 'widgets', kind: 'Widget' },
      versions: [{ name: 'v1', served: true, storage: true, schema: { openAPIV3Schema } }],
    },
  });
  const metadata = { name: 'first', namespace: 'shop' };
  const widget = { apiVersion: 'example.com/v1', kind: 'Widget', metadata, colour: 'red' };
  await until('the custom resource to be accepted', 30_000, () => apply(kubernetes, widget), 1000);
  await expectCustomResource(kubernetes);
  reporter.log('a custom resource was defined, created and read');
}

export async function expectCustomResource(kubernetes: ControlPlane): Promise<void> {
  const args = ['get', 'widgets', '-n', 'shop', '-o', 'jsonpath={.items[*].colour}'];
  const colours = await kubernetes.kubectl(args);
  expect(colours === 'red', `the custom resource is listed, not "${colours}"`);
}

/** Stores the largest secret that Kubernetes accepts, and returns its contents. */
export async function createLargeSecret({ kubernetes, reporter }: Deployed): Promise<string> {
  const blob = randomBytes(2 ** 20).toString('base64');
  const secret = { metadata: { name: 'large' }, data: { blob } };
  await kubernetes.api.json('POST', resourcePath('shop', 'secrets'), secret);
  await expectLargeSecret(kubernetes, blob);
  reporter.log('a secret of 1 MiB was stored and read');
  return blob;
}

export async function expectLargeSecret({ api }: ControlPlane, blob: string): Promise<void> {
  const path = resourcePath('shop', 'secrets/large');
  const { data } = await api.json<{ data: { blob: string } }>('GET', path);
  expect(data.blob === blob, 'the large secret is unchanged');
}

/** Lists objects in pages while others are deleted. All pages must show the same revision. */
export async function checkPagedList(
  { kubernetes: { api }, reporter }: Deployed,
  resource: string,
): Promise<void> {
  const path = resourcePath('paged', resource);
  const names = Array.from({ length: pagedObjects }, (_, i) => `item-${1000 + i}`);
  await Promise.all(names.map((name) => api.json('POST', path, { metadata: { name } })));
  const listed: string[] = [];
  let pages = 0;
  let token: string | undefined = '';
  while (token !== undefined) {
    const query: string = `?limit=${pageSize}&continue=${token}`;
    const { items, metadata }: ObjectList = await api.json('GET', path + query);
    listed.push(...items.map((item) => item.metadata.name));
    token = metadata.continue;
    await api.json('DELETE', `${path}/${names.at(-++pages)}`);
  }
  // The controllers add an object of their own to each namespace.
  const own = listed.filter((name) => name.startsWith('item-'));
  expect(own.join() === names.join(), `the pages of ${resource} contain every object once`);
  expect(pages === Math.ceil(listed.length / pageSize), `the list has full pages, not ${pages}`);
  reporter.log(`${names.length} ${resource} were listed in ${pages} pages, at one revision`);
}

/**
 * The API server serves a consistent list from its watch cache once the cache has reached the
 * store's revision. After a write to another resource, only a progress response gets it there.
 */
export async function checkConsistentLists({ kubernetes, reporter }: Deployed): Promise<void> {
  const { api } = kubernetes;
  const before = await countConsistentReads(kubernetes);
  const startMs = nowMs();
  for (let i = 0; i < consistentLists; i++) {
    await api.json('PATCH', '/api/v1/namespaces/paged', { metadata: { labels: { n: `${i}` } } });
    await api.json('GET', resourcePath('default', 'configmaps'));
  }
  const eachMs = Math.round((nowMs() - startMs) / consistentLists);
  const after = await countConsistentReads(kubernetes);
  const [cached, other] = [after.cached - before.cached, after.other - before.other];
  const figures = `${cached} served from the watch cache, ${other} not`;
  expect(cached >= consistentLists && other === 0, `consistent lists use the cache: ${figures}`);
  reporter.result(`consistent lists: ${figures}; ${eachMs} ms per write and list`);
}

async function countConsistentReads({ api }: ControlPlane) {
  const { body } = await api.send('GET', '/metrics');
  const samples = body.matchAll(/^apiserver_watch_cache_consistent_read_total\{(.*)\} (\d+)$/gm);
  const counts = { cached: 0, other: 0 };
  for (const [, labels = '', count] of samples) {
    if (!labels.includes('resource="configmaps"')) continue;
    const isCached = labels.includes('fallback="false"') && labels.includes('success="true"');
    counts[isCached ? 'cached' : 'other'] += Number(count);
  }
  return counts;
}

export async function checkEventExpiry({ kubernetes: { api }, reporter }: Deployed): Promise<void> {
  const path = resourcePath('shop', 'events');
  const involvedObject = { kind: 'Pod', namespace: 'shop', name: 'web' };
  await api.json('POST', path, { metadata: { name: 'brief' }, involvedObject });
  const isGone = async () =>
    (await api.send('GET', `${path}/brief`)).status === 404 ? true : null;
  const { tookMs } = await until('the event to expire', 15_000, isGone, pollMs);
  reporter.log(`an event expired with its lease after ${tookMs} ms`);
}

/** Waits until the API server has compacted the store beyond `revision`. */
export async function checkCompaction(
  { store, reporter }: Deployed,
  revision: string,
): Promise<void> {
  const isCompacted = () =>
    store.range({ key: btoa('/'), revision }).then(
      () => null,
      (error: Error) =>
        error.message.includes('has been compacted') ? true : Promise.reject(error),
    );
  await until(`revision ${revision} to be compacted`, 60_000, isCompacted, pollMs);
  reporter.log(`the API server compacted revision ${revision}`);
}

export async function deleteNamespace(
  { kubernetes, store, reporter }: Deployed,
  name: string,
): Promise<void> {
  await kubernetes.kubectl(['delete', 'namespace', name, '--timeout=180s']);
  const left = (await store.keys('/registry')).filter((key) => key.split('/').includes(name));
  expect(left.length === 0, `no key of namespace ${name} remains (${left.slice(0, 3).join()})`);
  reporter.log(`namespace ${name} was deleted with all its objects`);
}
