import type { DoubtCase, Site } from './harness.ts';

const tenants = { '/tenants/a/x': '1', '/tenants/b/x': '2', '/tenantsx': '3' };
const app = { '/app/port': '80', '/app/password': 'secret' };
const errorPage = '{"message": "Not Found"}';

/** Runs a command, and remembers the revision before it and the id of its change. */
async function makeMistake(site: Site, line: string): Promise<void> {
  site.revision = await site.client.revision();
  await site.run(line);
  [site.id] = /\d+:[0-9a-f]{8}/.exec((await site.run('undo / --json')).output.split('\n').at(-2));
}

export const fileCases: DoubtCase[] = [
  ...['put /app/port -', 'set /app/port -1'].map((line) => ({
    doubt: 'empty-value',
    command: line.split(' ')[0],
    files: app,
    line,
    changes: { '/app/port': '' },
    correct: { line, input: '81', changes: { '/app/port': '81' } },
  })),
  {
    doubt: 'many-files',
    command: 'del',
    files: tenants,
    line: 'del --prefix /tenants/',
    changes: { '/tenants/a/x': null, '/tenants/b/x': null },
    correct: { line: 'del --prefix /tenants/a', changes: { '/tenants/a/x': null } },
  },
  {
    doubt: 'many-files',
    command: 'rm',
    files: app,
    line: 'rm -rf /',
    changes: { '/app/port': null, '/app/password': null },
    correct: { line: 'rm -rf /app/port', changes: { '/app/port': null } },
  },
  {
    doubt: 'many-files',
    command: 'import',
    files: { ...app, '/other': 'x' },
    line: 'import / --prune',
    input: 'app: {port: 80}',
    changes: { '/app/password': null, '/other': null },
    correct: { line: 'import /app --prune', input: 'port: 80', changes: { '/app/password': null } },
  },
  {
    doubt: 'permanent-copy',
    command: 'cp',
    files: { '/app/port': '80' },
    after: (site) => site.run('put /app/maintenance on --ttl 1h'),
    line: 'cp /app/port /app/maintenance',
    changes: { '/app/maintenance': '80' },
    correct: { line: 'cp /app/port /copy/port', changes: { '/copy/port': '80' } },
  },
  {
    doubt: 'permanent-copy',
    command: 'import',
    files: { '/app/port': '80' },
    after: (site) => site.run('put /app/maintenance on --ttl 1h'),
    line: 'import /app',
    input: 'maintenance: planned',
    changes: { '/app/maintenance': 'planned' },
    correct: { line: 'import /app', input: 'port: 81', changes: { '/app/port': '81' } },
  },
  {
    doubt: 'base64',
    command: 'export',
    files: { '/app/key': '\0' },
    line: 'export /app --format env',
    changes: {},
    correct: { line: 'export /app --format yaml', changes: {} },
  },
  {
    doubt: 'failed-input',
    command: 'import',
    files: app,
    line: 'import /app/ --prune --yes --force',
    input: errorPage,
    changes: { '/app/port': null, '/app/password': null, '/app/message': 'Not Found' },
    correct: {
      line: 'import /app/ --prune --yes',
      input: '{"message": "Hello", "port": 80}',
      changes: { '/app/password': null, '/app/message': 'Hello' },
    },
  },
  {
    doubt: 'ambiguous-input',
    command: 'import',
    line: 'import /app',
    input: 'a: {b: 1}\na: {c: 2}',
    changes: { '/app/a/b': '1', '/app/a/c': '2' },
    correct: { line: 'import /app', input: 'a: {b: 1}', changes: { '/app/a/b': '1' } },
  },
  {
    doubt: 'document-name',
    command: 'import',
    line: 'import /app.yaml',
    input: 'a: 1',
    changes: { '/app.yaml/a': '1' },
    correct: { line: 'import /app', input: 'a: 1', changes: { '/app/a': '1' } },
  },
  {
    doubt: 'surplus-files',
    command: 'import',
    files: app,
    before: (site) => site.run('import /app', 'hosts: [a, b, c]'),
    line: 'import /app',
    input: 'hosts: [a, c]',
    changes: { '/app/hosts/1': 'c', '/app/hosts/2': null },
    correct: {
      line: 'import /app',
      input: 'hosts: [a, b, c, d]',
      changes: { '/app/hosts/3': 'd' },
    },
  },
  {
    doubt: 'item-fields',
    command: 'import',
    files: { '/app/users/0/name': 'a', '/app/users/0/password': 'p', '/app/users/1/name': 'b' },
    line: 'import /app --prune-lists',
    input: 'users: [{name: c}]',
    changes: { '/app/users/0/name': 'c', '/app/users/0/password': null, '/app/users/1/name': null },
    correct: {
      line: 'import /app --prune-lists',
      input: 'users: [{name: c, password: p}]',
      changes: { '/app/users/0/name': 'c', '/app/users/1/name': null },
    },
  },
  {
    doubt: 'undo-plan',
    command: 'undo',
    files: app,
    after: (site) => makeMistake(site, 'put /app/port 81'),
    line: (site) => `undo /app --to ${site.revision}`,
    changes: { '/app/port': '80' },
    correct: { line: (site) => `undo /app --to ${site.revision} --dry-run`, changes: {} },
  },
  {
    doubt: 'later-writes',
    command: 'undo',
    files: app,
    after: async (site) => {
      await makeMistake(site, 'put /app/port 81');
      await site.run('put /app/port 82');
    },
    line: (site) => `undo --change ${site.id} --yes`,
    changes: { '/app/port': '80' },
    correct: { line: 'undo --last --yes', changes: { '/app/port': '81' } },
  },
  {
    doubt: 'last-copy',
    command: 'undo',
    files: app,
    after: async (site) => {
      await makeMistake(site, 'mv /app/password /app/token');
      const lease = await site.client.grant(3_600_000);
      await site.client.set('/app/password', 'other', { lease });
    },
    line: (site) => `undo /app --to ${site.revision} --yes`,
    changes: { '/app/token': null },
    // The file with the lease is still in the way of the old one.
    status: 1,
    correct: { line: (site) => `undo /app/port --to ${site.revision} --yes`, changes: {} },
  },
  {
    doubt: 'most-files',
    command: 'undo',
    files: app,
    after: (site) => makeMistake(site, 'put /app/new/a 1'),
    line: (site) => `undo /app/new --to ${site.revision} --yes`,
    changes: { '/app/new/a': null },
    correct: {
      line: (site) => `undo /app --to ${site.revision} --yes`,
      changes: { '/app/new/a': null },
    },
  },
];
