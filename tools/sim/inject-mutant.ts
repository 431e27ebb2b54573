// Makes this process load the mutated sources in MUTANT_FILE instead of those on the disk.
import { readFileSync } from 'node:fs';
import { registerHooks } from 'node:module';

const file = process.env['MUTANT_FILE'];
if (file !== undefined) {
  const sourcesByUrl: Record<string, string> = JSON.parse(readFileSync(file, 'utf8'));
  registerHooks({
    load: (url, context, nextLoad) =>
      Object.hasOwn(sourcesByUrl, url)
        ? { ...nextLoad(url, context), source: sourcesByUrl[url] }
        : nextLoad(url, context),
  });
}
