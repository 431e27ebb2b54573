import { expect, it } from 'vitest';
import { utf8 } from '../../../src/base/index.ts';
import { dataDirNames } from '../../../src/server/wal/format/layout.ts';
import { memoryDisk } from '../../support/memory-disk.ts';
import { identity, open } from './support.ts';

async function overwrite(disk, path: string, bytes: Uint8Array) {
  const file = await disk.open(path, (await disk.exists(path)) ? 'write' : 'create');
  await file.write(0, [bytes]);
  await file.close();
}

it.each(['state', 'starts', 'replica'])(
  'rejects the file "%s" of another program',
  async (name) => {
    const disk = memoryDisk();
    await overwrite(disk, name, utf8('{"serial": 3}\n'.repeat(1000)));
    await expect(open(disk)).rejects.toThrow(`"${name}" was not written by a node`);
  },
);

it('recognises a state file that a full disk has cut short', async () => {
  const disk = memoryDisk();
  await overwrite(disk, 'state', utf8('dz'));
  await expect(open(disk)).resolves.toBeDefined();
});

it('recognises its own state file without an identity when the first slot is corrupt', async () => {
  const disk = memoryDisk();
  const first = await open(disk);
  await first.initialiseDirectory(identity);
  await first.stop();
  await disk.remove(dataDirNames.identity);
  await overwrite(disk, 'state', utf8('d{'));
  expect((await open(disk)).identity).toBeNull();
});
