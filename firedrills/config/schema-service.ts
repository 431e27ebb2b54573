// A service with a schema of a real library, which reads the file that a setting names.
import { readFileSync, writeSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { connect, type Schema } from '../../src/client/connect/index.ts';

const [library = '', path = '', ...addresses] = process.argv.slice(2);

type Settings = { readonly workers: number };

async function loadSchema(): Promise<Schema<Settings>> {
  const read = (file: string): Promise<string> => readFile(file, 'utf8');
  if (library === 'zod') {
    const { z } = await import('zod');
    return z.object({
      workers: z.number(),
      maintenance: z.boolean().optional(),
      banner: z.string().transform(read),
    });
  }
  if (library === 'valibot') {
    const v = await import('valibot');
    return v.objectAsync({
      workers: v.number(),
      maintenance: v.optional(v.boolean()),
      banner: v.pipeAsync(v.string(), v.transformAsync(read)),
    });
  }
  const { type } = await import('arktype');
  // ArkType awaits nothing.
  const banner = type('string').pipe((file) => readFileSync(file, 'utf8'));
  return type({ workers: 'number', 'maintenance?': 'boolean', banner });
}

const client = await connect({ addresses, client: library });
const config = await client.config(path, await loadSchema());
for await (const { workers } of config.changes({ skipEqual: true }))
  writeSync(1, `using ${workers}\n`);
