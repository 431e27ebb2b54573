// Writes files at 127.0.0.1:PORT, sixteen at a time, and prints the number of each that was acknowledged.
import { connect } from '../../src/client/connect/index.ts';

const [port = '', from = ''] = process.argv.slice(2);
const client = await connect({ addresses: [`127.0.0.1:${port}`], onlyThese: true });
let next = Number(from);

async function write(): Promise<void> {
  for (;;) {
    const n = next++;
    await client.set(`/load/${n}`, String(n));
    process.stdout.write(`${n}\n`);
  }
}

await Promise.all(Array.from({ length: 16 }, write));
