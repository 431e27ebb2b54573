// Runs a profile's `credential_process`. The SDK would give it no timeout.
import { type ChildProcess, spawn } from 'node:child_process';
import { isatty } from 'node:tty';
import { getErrorCode, limits, parseRecord, trimBlanks } from '../../../base/index.ts';
import { type Identity, outage, refusal, toIdentity } from './values.ts';

/** The statuses with which a shell reports that it cannot run a command. */
const notRunnableStatuses: readonly (number | null)[] = [126, 127];

/**
 * On a terminal, the process may ask for a code. It then gets longer, and a failure is not retried.
 * No error quotes the command or its standard output, because both may contain a secret.
 *
 * @throws ERR_STORE_REFUSED, ERR_STORE_UNREACHABLE
 */
export async function runCredentialProcess(
  source: string,
  command: string,
  timeoutMs: number,
): Promise<Identity> {
  const isInteractive = isatty(0);
  // A process group lets us end the command's children too, but has no access to the terminal.
  const hasGroup = !isInteractive && process.platform !== 'win32';
  const child = spawn(command, {
    shell: true,
    detached: hasGroup,
    stdio: [isInteractive ? 'inherit' : 'ignore', 'pipe', 'pipe'],
    windowsHide: true,
  });
  if (isInteractive) child.stderr?.on('data', (chunk) => process.stderr.write(chunk));
  const waitMs = isInteractive ? limits.storeCredentialsPromptMs : timeoutMs;
  const { problem, stdout, stderr } = await waitForEnd(child, hasGroup, waitMs);
  if (problem === null) return parseOutput(source, stdout);
  const lastLine = trimBlanks(trimBlanks(stderr).split('\n').at(-1) ?? '').slice(0, 200);
  const reason = lastLine === '' ? problem : `${problem}: ${JSON.stringify(lastLine)}`;
  const isPermanent = isInteractive || notRunnableStatuses.includes(child.exitCode);
  throw (isPermanent ? refusal : outage)(source, reason);
}

type Outcome = {
  readonly problem: string | null;
  readonly stdout: string;
  readonly stderr: string;
};

function waitForEnd(child: ChildProcess, hasGroup: boolean, waitMs: number): Promise<Outcome> {
  const { promise, resolve } = Promise.withResolvers<Outcome>();
  const output = { stdout: '', stderr: '' };
  const kill = (): void => {
    try {
      if (hasGroup && child.pid !== undefined) process.kill(-child.pid, 'SIGKILL');
      else child.kill('SIGKILL');
    } catch {
      // The group has already exited.
    }
  };
  const finish = (problem: string | null): void => {
    clearTimeout(timer);
    process.off('exit', kill);
    resolve({ problem, ...output });
  };
  const abort = (problem: string): void => {
    kill();
    // A surviving descendant may hold the pipes, which would keep this process alive.
    child.stdout?.destroy();
    child.stderr?.destroy();
    child.unref();
    finish(problem);
  };
  const timer = setTimeout(() => abort(`it did not finish within ${waitMs / 1000} s`), waitMs);
  process.once('exit', kill);
  for (const name of ['stdout', 'stderr'] as const) {
    child[name]?.setEncoding('utf8').on('data', (text: string) => {
      output[name] += text;
      if (output[name].length > limits.storeResponseBytesMax) abort('it printed too much');
    });
  }
  child.on('error', (error) => finish(`it could not be started (${getErrorCode(error)})`));
  child.on('close', (status, signal) =>
    finish(status === 0 ? null : `it exited with ${signal ?? `status ${status}`}`),
  );
  return promise;
}

/** https://docs.aws.amazon.com/sdkref/latest/guide/feature-process-credentials.html */
function parseOutput(source: string, stdout: string): Identity {
  const fields = parseRecord(trimBlanks(stdout)) ?? {};
  const identity = toIdentity(fields, 'SessionToken');
  if (fields['Version'] === 1 && identity !== null) return identity;
  throw refusal(
    source,
    'its output is not JSON with "Version": 1, "AccessKeyId" and "SecretAccessKey"; correct the command',
  );
}
