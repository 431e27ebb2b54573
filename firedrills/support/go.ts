import { existsSync } from 'node:fs';
import { basename, join } from 'node:path';
import { CannotRun } from './cannot-run.ts';
import { type Scratch, top } from './processes.ts';
import { findProgram, Program } from './programs.ts';

/** Where Debian installs Go libraries. */
const goPath = '/usr/share/gocode';
const goPackages = "Debian's golang-go and golang-etcd-server-dev";

/**
 * Builds a file of this repository with etcd's Go client, and returns the path of the program.
 * @throws CannotRun
 */
export async function buildGoProgram(scratch: Scratch, source: string): Promise<string> {
  const go = findProgram('go', goPackages);
  if (!existsSync(join(goPath, 'src/go.etcd.io/etcd/clientv3'))) {
    throw new CannotRun(`needs etcd's Go client: install ${goPackages}`);
  }
  const program = join(scratch.folder, basename(source, '.go'));
  const command = [go, 'build', '-o', program, join(top, source)];
  const env = { ...process.env, GOPATH: goPath, GO111MODULE: 'off', CGO_ENABLED: '0' };
  await new Program(scratch, 'go-build', command, { env }).finish();
  return program;
}
