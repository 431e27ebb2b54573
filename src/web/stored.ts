// Reads whole files and past versions from the node.
import { sameBytes } from '../base/index.ts';
import { getJson } from './api.ts';
import { decodeBody } from './format.ts';

/** A version of a file. If the file does not exist, `bytes` is `null` and `revision` is 0. */
export type Version = {
  bytes: Uint8Array<ArrayBuffer> | null;
  revision: number;
  lease: number;
  by: string | null;
};

/** The files below a path at `revision`. `count` is a lower bound if `isCapped`. */
export type Subtree = {
  revision: number;
  count: number;
  isCapped: boolean;
  paths: string[];
  leased: { count: number; paths: string[] };
};

type FileResponse = {
  readonly revision: number;
  readonly file: {
    readonly body: string;
    readonly changed: number;
    readonly lease: number;
    readonly by: string | null;
  } | null;
  readonly below?: Omit<Subtree, 'revision'>;
};

export const fromBase64 = (base64: string | null): Uint8Array<ArrayBuffer> | null =>
  base64 === null ? null : decodeBody(atob(base64));

export const isSameBody = (a: Uint8Array | null, b: Uint8Array | null): boolean =>
  a === null || b === null ? a === b : sameBytes(a, b);

export async function readPath(path: string): Promise<{ version: Version; below: Subtree }> {
  const { revision, file, below } = await getJson<FileResponse>(
    `/$file?path=${encodeURIComponent(path)}`,
  );
  const { body = null, changed = 0, lease = 0, by = null } = file ?? {};
  return {
    version: { bytes: fromBase64(body), revision: changed, lease, by },
    below: {
      revision,
      count: 0,
      isCapped: false,
      paths: [],
      leased: { count: 0, paths: [] },
      ...below,
    },
  };
}
