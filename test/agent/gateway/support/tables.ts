import { GatewayTable } from '../../../../src/agent/gateway/table.ts';
import { leaseId, noBytes, revision, utf8 } from '../../../../src/base/index.ts';
import type { WalkedFile } from '../../../../src/client/index.ts';
import { FakeClock } from '../../../support/fake-clock.ts';
import { lineLogger } from '../../../support/line-logger.ts';

export const cluster = { name: 'local', id: 'CLUSTERAAAAAAAAA', epoch: '1' };

/** Creates a file as a walk returns it. Files under /service have a lease. */
export const createWalkedFile = (path: string, body: unknown): WalkedFile => ({
  path,
  body: utf8(typeof body === 'string' ? body : JSON.stringify(body)),
  revision: revision(5),
  created: revision(5),
  lease: leaseId(path.startsWith('/service/') ? 7 : 0),
  by: null,
});

/**
 * Creates a table that has received these files from a cluster, with its clock and log. With
 * `null`, it has received nothing.
 */
export function createTable(files: Readonly<Record<string, unknown>> | null) {
  const clock = new FakeClock();
  const lines: string[] = [];
  const logger = lineLogger(lines);
  const table = new GatewayTable({ clock, logger, domain: 'doozer' });
  const all = Object.entries(files ?? {}).map(([path, body]) => createWalkedFile(path, body));
  const below = (directory: string) => all.filter(({ path }) => path.startsWith(directory));
  const tell = () => {
    table.setCluster(cluster);
    table.applyServices({ kind: 'all', files: below('/service/') });
    table.applyRoutes({ kind: 'all', files: below('/route/') });
  };
  if (files !== null) tell();
  const set = (path: string, body: unknown) =>
    table.applyServices({ kind: 'set', previous: null, ...createWalkedFile(path, body) });
  const remove = (path: string) => {
    const change = {
      ...createWalkedFile(path, ''),
      kind: 'delete',
      previous: null,
      body: noBytes,
    } as const;
    if (path.startsWith('/route/')) table.applyRoutes(change);
    else table.applyServices(change);
  };
  return { table, clock, lines, set, remove, tell };
}
