import { load } from './load.mjs';

const { ClusterError } = await load('base/index');

const fileBytesMax = 16 * 1024 * 1024;

function resize(file, size) {
  if (size > fileBytesMax) throw new ClusterError('ERR_DISK_FAILED', 'Cannot write: EFBIG');
  const bytes = new Uint8Array(size);
  bytes.set(file.bytes.subarray(0, size));
  file.bytes = bytes;
}

const nothing = async () => {};

const handleOf = (file) => ({
  read: async (position, length) => file.bytes.slice(position, position + length),
  size: async () => file.bytes.length,
  truncate: async (size) => resize(file, size),
  async write(position, parts) {
    const bytes = Buffer.concat(parts);
    if (position + bytes.length > file.bytes.length) resize(file, position + bytes.length);
    file.bytes.set(bytes, position);
  },
  sync: nothing,
  close: nothing,
});

/** Returns a `Disk` without faults that holds a copy of `contents`, a map from path to bytes. */
export function memoryDisk(contents = new Map()) {
  const files = new Map([...contents].map(([path, bytes]) => [path, { bytes: bytes.slice() }]));
  const within = (path) => [...files.keys()].filter((it) => `${it}/`.startsWith(`${path}/`));
  return {
    name: 'memory',
    contents: () => new Map([...files].map(([path, { bytes }]) => [path, bytes.slice()])),
    async open(path, how) {
      if (how === 'create') files.set(path, { bytes: new Uint8Array(0) });
      return files.has(path) ? handleOf(files.get(path)) : null;
    },
    async list(folder) {
      const below =
        folder === '' ? [...files.keys()] : within(folder).map((it) => it.slice(folder.length + 1));
      return [...new Set(below.map((it) => it.split('/')[0]))].sort();
    },
    exists: async (path) => within(path).length > 0,
    async rename(from, to) {
      for (const path of within(from)) {
        files.set(to + path.slice(from.length), files.get(path));
        files.delete(path);
      }
    },
    async remove(path) {
      for (const it of within(path)) files.delete(it);
    },
    makeDirectory: nothing,
    syncDirectory: nothing,
    lock: async () => ({ release: nothing }),
  };
}
