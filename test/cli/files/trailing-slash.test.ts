// @slow
// Deletions of a path that an empty variable may have produced, through every interface.
import { afterAll, describe, expect, it, onTestFinished } from 'vitest';
import { findUndoObstacle } from '../../../src/client/index.ts';
import { setWarningHandler } from '../../../src/client/warnings.ts';
import { TestNodes } from '../../server/daemon/support/test-nodes.ts';
import { useRealNode } from '../real-node.ts';

const { address, client, fill, read, run } = useRealNode();
const nodes = new TestNodes();
afterAll(() => nodes.end());

/** Each resolves with its warnings, or rejects with its error. */
const command = (line: string) => async (node) => {
  const { errors, status } = await run(`${line} -a ${node.address}`, '{}');
  if (status !== 0) throw new Error(errors);
  return errors;
};

const library = (call) => async (node) => {
  const warnings: string[] = [];
  const previous = setWarningHandler((text) => warnings.push(text));
  onTestFinished(() => void setWarningHandler(previous));
  await call(node.client);
  return warnings.join('\n');
};

async function http(node) {
  const url = `http://${node.address}/v1/tree/apps/?recursive`;
  const body = await (await fetch(url, { method: 'DELETE' })).json();
  if (body.code !== undefined) throw new Error(body.detail);
  expect(body).toMatchObject({ path: '/apps', warning: expect.stringContaining(body.undo) });
  return body.warning;
}

const files = { 'a/x': '1', 'a/y/z': '', b: Uint8Array.of(0, 255) };
let shortHistory: Promise<{ address: string }> | undefined;

describe.each([
  ['rm -r', command('rm -r /apps/')],
  ['rm -rf', command('rm -rf /apps/')],
  ['import --prune', command('import /apps/ --prune')],
  ['HTTP DELETE', http],
  ['deleteTree', library((one) => one.deleteTree('/apps/'))],
  ['deleteTree in a namespace', library((one) => one.namespace('/apps/').deleteTree('/'))],
  ['deleteTree of the root', library((one) => one.deleteTree('/'))],
])('%s', (_, remove) => {
  it('warns, and gives a command that restores every file', async () => {
    await fill('/apps', files);
    const before = await read('/apps', 'hex');
    const warnings = await remove({ address: address(), client: client() });
    expect(warnings).toContain('as when a variable is not set');
    expect(await read('/apps')).toEqual({});
    await run(`${/undo \S+ --change \S+/.exec(warnings)?.[0]} --yes`);
    expect(await read('/apps', 'hex')).toEqual(before);
  });

  it('deletes nothing if the history is too short for an undo', async () => {
    shortHistory ??= nodes.start('short', { dataDirectory: null, historyRevisions: 3 });
    const node = await shortHistory;
    const own = await nodes.client(node);
    for (const [name, body] of Object.entries(files)) await own.set(`/apps/${name}`, body);
    await expect(remove({ address: node.address, client: own })).rejects.toThrow(
      /could not be undone: .* the history holds 3 revisions, and there is no backup/,
    );
    expect(await own.walk('/apps/**').toArray()).toHaveLength(3);
  });
});

it('deletes nothing if the history lasts only seconds', async () => {
  const history = { historySeconds: 15, eventSeconds: 15 };
  const own = await nodes.client(await nodes.start('brief', { dataDirectory: null, ...history }));
  await own.set('/apps/a', '');
  await expect(own.deleteTree('/apps/')).rejects.toThrow('the history expires too soon');
  expect(await own.walk('/apps/**').toArray()).toHaveLength(1);
});

it.each([
  [{ backup: null, historyCapacity: { bytes: 1000, changes: null } }, null],
  [{ backup: null, historyCapacity: { bytes: 999, changes: null } }, '1000 bytes of history'],
  [{ backup: { state: 'copying', trouble: null }, historyCapacity: null }, null],
  [{ backup: { state: 'copying', trouble: 'late' }, historyCapacity: null }, 'no working backup'],
  [{ backup: { state: 'failing' }, historyCapacity: null }, 'no working backup'],
])('decides whether a node with %j can undo 1,000 bytes', async (health, obstacle) => {
  expect(await findUndoObstacle(health, async () => ({ files: 1, bytes: 1000 }))).toEqual(
    obstacle && expect.stringContaining(obstacle),
  );
});
