// A service of the drill. It prints each value at the moment at which it starts to use it.
import { writeSync } from 'node:fs';
import { connect, type Schema } from '../../src/client/connect/index.ts';
import { pause } from '../support/wait.ts';

const [name = '', path = '', workersMax = '', cacheFile = '', ...addresses] = process.argv.slice(2);

type Settings = { readonly workers: number };

/** Slow enough that a confirmation before the end of the validation would show. */
const validationMs = 150;

const schema: Schema<Settings> = {
  '~standard': {
    async validate(input) {
      await pause(validationMs);
      const { workers } = input as Settings;
      if (typeof workers === 'number' && workers <= Number(workersMax))
        return { value: { workers } };
      return { issues: [{ message: `expected a number up to ${workersMax}`, path: ['workers'] }] };
    },
  },
};

const client = await connect({
  addresses,
  prefer: addresses.slice(0, 1),
  client: name,
  background: true,
});
const config = await client.config(path, schema, { local: true, cacheFile });
for await (const { workers } of config.changes()) writeSync(1, `using ${workers}\n`);
