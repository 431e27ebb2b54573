import { writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { freePorts } from '../support/processes.ts';
import { findProgram, Program } from '../support/programs.ts';
import { expect } from '../support/wait.ts';
import type { Follower, Setup } from './follower.ts';
import { readRecipe } from './recipes.ts';

export async function startHaproxy({ dnsPort, scratch }: Setup): Promise<Follower[]> {
  const path = findProgram('haproxy', "Debian's haproxy");
  const [proxyPort, statsPort = 0] = await freePorts(2);
  const proxy = `127.0.0.1:${proxyPort}`;
  const recipe = readRecipe('HAProxy', 'haproxy', {
    '127.0.0.1:8053': `127.0.0.1:${dnsPort}`,
    'bind :80': `bind ${proxy}`,
  });
  const global = `global\n  maxconn 200\n  stats socket ipv4@127.0.0.1:${statsPort}\n`;
  writeFileSync(join(scratch.folder, 'haproxy.cfg'), global + recipe);
  new Program(scratch, 'haproxy', [path, '-db', '-f', 'haproxy.cfg']);

  const readRunning = async () => {
    const socket = connect(statsPort, '127.0.0.1');
    socket.write('show servers state web\n');
    const [, header = '', ...rows] = (await text(socket)).trim().split('\n');
    const columns = header.split(' ').slice(1);
    return rows
      .map((row) => (column: string) => row.split(' ')[columns.indexOf(`srv_${column}`)])
      .filter((get) => get('op_state') === '2' && get('addr') !== '-')
      .map((get) => ({ address: `${get('addr')}:${get('port')}`, weight: get('uweight') }));
  };
  const servers = async () => (await readRunning()).map(({ address }) => address);
  const verify = async (): Promise<string> => {
    const weights = new Set((await readRunning()).map(({ weight }) => weight));
    expect([...weights].join() === '100', `HAProxy has the registry's weight, not ${[...weights]}`);
    return 'every server has the weight 100';
  };
  return [{ name: 'HAProxy', proxy, servers, verify }];
}
