// Feature flags: a percentage of the users gets a new feature. A user always gets the same result, and keeps the feature
// when the percentage rises. During an outage of the cluster the last known flags apply.
//
//   doozer put /flags/new-cart 25
//   node flags.mts new-cart ada
import { createHash } from 'node:crypto';
import { connect, type FollowedFile } from 'doozer';

const client = await connect();
const [flag = 'new-cart', user = 'ada'] = process.argv.slice(2);

/** A local copy of the flags, so that a check needs no request. */
let files: ReadonlyMap<string, FollowedFile> = new Map();

/** A flag that is missing or is not a number is off. */
function isOn(name: string, userId: string): boolean {
  const hash = createHash('sha256').update(`${name}/${userId}`).digest();
  const percent = Number(files.get(`/flags/${name}`)?.text() ?? 0);
  return (hash.readUInt32BE(0) / 2 ** 32) * 100 < percent;
}

let printed = '';
for await (files of client.follow('/flags/*')) {
  const state = isOn(flag, user) ? 'on' : 'off';
  if (state !== printed) console.log(`${flag} for ${user}: ${state}`);
  printed = state;
}
