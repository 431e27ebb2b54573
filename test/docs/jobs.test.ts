// Runs the test that the guide on jobs shows.
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

const [, example] = /^```js\n(.*?)^```/ms.exec(readFileSync('docs/guides/jobs.md', 'utf8'));
const file = fileURLToPath(new URL(`../../dist/shards-${process.pid}.mjs`, import.meta.url));
writeFileSync(file, example.replace('doozer/node', './lib/node.js'));
await import(file).finally(() => rmSync(file));
