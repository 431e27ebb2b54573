import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { endianness, tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { countUnansweredPackets, toTcpKey } from '../../../src/io/system/index.ts';

const table = `  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode
   0: 00000000:1F6E 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 280 1
   1: 0100000A:1F6E 0900000A:9C40 01 00000040:00000000 01:000004E2 0000000B     0        0 281 2
   2: 0100000A:1F6E 0900000A:9C41 01 00200000:00000000 04:00002EE0 00000000     0        0 282 2
   3: 0100000A:1F6E 0900000A:9C42 01 00200000:00000000 04:00002EE0 00000000 61234       12 283 2
   4: 0100000A:1F6E 0900000A:9C43 01 00000000:00000000 02:00000064 00000000     0        3 284 2
10005: 0000000000000000FFFF00000100000A:1F6E 0000000000000000FFFF00000900000A:9C44 01 00000040:00000000 01:000004E2 00000002     0        0 285 2
10006: 000080FE000000000000000001000000:1F6E 000080FE000000000000000009000000:9C45 01 00000040:00000000 01:000004E2 00000003     0        0 286 2
`;

it.runIf(endianness() === 'LE')(
  'counts unanswered retransmissions and window probes, and skips a missing table',
  async () => {
    const directory = mkdtempSync(join(tmpdir(), 'doozer-tcp-'));
    onTestFinished(() => rmSync(directory, { recursive: true }));
    writeFileSync(join(directory, 'tcp'), table);
    const from = (remoteAddress: string, remotePort: number) =>
      toTcpKey({ localPort: 8046, remoteAddress, remotePort });
    const counts = await countUnansweredPackets(['none', 'tcp'].map((it) => join(directory, it)));
    expect([...counts]).toEqual([
      [from('10.0.0.9', 40_000), 11],
      [from('10.0.0.9', 40_002), 12],
      [from('::ffff:10.0.0.9', 40_004), 2],
      [from('fe80::9%eth0', 40_005), 3],
    ]);
  },
);
