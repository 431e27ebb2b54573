// Models how a request for unique keys changes the tree and what it returns, for a cluster that was
// never restored from backup.
import { decodeUtf8, utf8 } from '../../../base/index.ts';
import { path } from '../../../core/paths/index.ts';
import type { Command, Reply } from '../../../core/tree/index.ts';
import type { NaiveTree } from './tree.ts';

/** Takes keys from an existing key space, or from a new one with the default start value. */
export function takeKeys(
  tree: NaiveTree,
  { space, form, count, random }: Extract<Command, { kind: 'takeKeys' }>,
): Reply {
  const at = path(`/ctl/keys/${space}`);
  const before = tree.fileAt(at);
  const known = JSON.parse(before === null ? '{}' : decodeUtf8(before.body));
  const { sets = 0, next = 1 } = known;
  const keyForm = known.form ?? form ?? 'uuid';
  const more = { uuid: '', number: ',"epoch":1', short: '' }[keyForm as 'uuid'];
  const counted = keyForm === 'uuid' ? '' : `,"next":${next + count}`;
  const end = keyForm === 'short' ? ',"start":1,"skip":10000' : '';
  tree.set(at, utf8(`{"form":"${keyForm}","sets":${sets + 1}${more}${counted}${end}}`), 0);
  const { revision } = tree;
  const first = { uuid: revision, number: 1_000_000_000_000 + next, short: next }[
    keyForm as 'uuid'
  ];
  const drawn = keyForm === 'uuid' ? random : 0;
  return { kind: 'keys', revision, form: keyForm, first, random: drawn, count } as Reply;
}
