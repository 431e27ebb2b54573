// Fuzzes the parser of /ctl/roster, to which an operator can write anything.
import { ensureEqual } from '../check.mjs';
import { load } from '../load.mjs';
import { textGenerator } from '../mutate.mjs';

const { formatRoster, parseRoster } = await load('core/roster/stored');

const nodeId = 'A'.repeat(16);
const entry = {
  memberId: 'ff',
  peerUrls: ['http://a:1', 'https://[::1]:2'],
  addedAs: 'voter',
  nodeId,
};
const sample = { epoch: 1, entries: [entry], removedNodeIds: [nodeId], removedAddresses: ['b:1'] };

export const parsers = [
  {
    name: 'file',
    weight: 100,
    generate: textGenerator([JSON.stringify(sample)], ['null', '[]', '{}', '"', ',', ':', '0']),
    run(text) {
      const roster = { ...parseRoster(Buffer.from(text)), epoch: 1 };
      ensureEqual(parseRoster(formatRoster(roster, 1)), roster, 'a roster must survive a rewrite');
      return roster.entries.length > 0;
    },
  },
];
