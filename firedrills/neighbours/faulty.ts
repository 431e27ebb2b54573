// usage: SECRET=... node faulty.ts BUG ADDRESS...
// Runs one bug until it is killed. Prints what the bug has reached, and then the line `ready`.
import { must } from '../../src/base/index.ts';
import { bugs } from './bugs.ts';

const [name = '', ...addresses] = process.argv.slice(2);
const { SECRET: secret = '' } = process.env;
let isReached = false;
await must(bugs[name], 'the bug must exist')({ addresses, secret }, (what) => {
  if (!isReached) process.stdout.write(`${what}\nready\n`);
  isReached = true;
});
