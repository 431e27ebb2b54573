import { execFile } from 'node:child_process';

const toolMs = 60_000;

/** Runs one of etcd's tools and returns its output. @throws with the tool's error line. */
export function runTool(tool: 'etcdctl' | 'etcdutl', args: readonly string[]): Promise<string> {
  return new Promise((resolve, reject) => {
    execFile(tool, args, { timeout: toolMs }, (error, stdout, stderr) => {
      if (error === null) resolve(stdout);
      else reject(new Error(/^Error: +(.*)/m.exec(stderr)?.[1] ?? error.message));
    });
  });
}
