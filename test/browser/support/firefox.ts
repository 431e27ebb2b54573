// Drives Debian's Firefox with WebDriver BiDi. Playwright needs its own patched build.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { WebSocket } from 'ws';
import { until } from '../../support/until.ts';

/** Without DNS, the browser cannot contact its maker's services. */
const preferences = 'user_pref("network.dns.disabled", true);\n';

/** Starts Firefox for the current test, and returns its only tab. */
export async function openFirefoxTab() {
  const profile = mkdtempSync(join(tmpdir(), 'doozer-firefox-'));
  writeFileSync(join(profile, 'user.js'), preferences);
  const args = ['--headless', '--no-remote', '--profile', profile, '--remote-debugging-port', '0'];
  const browser = spawn('firefox-esr', args, {
    env: { ...process.env, HOME: profile },
    stdio: ['ignore', 'ignore', 'pipe'],
    detached: true,
  });
  await once(browser, 'spawn');
  const closed = once(browser, 'close');
  onTestFinished(async () => {
    if (browser.exitCode === null) process.kill(-browser.pid, 'SIGKILL');
    await closed;
    rmSync(profile, { recursive: true, maxRetries: 5 });
  });
  let log = '';
  browser.stderr.on('data', (text) => {
    log += text;
  });
  const findUrl = () => /listening on (ws:\S+)\n/.exec(log)?.[1];
  await until(() => findUrl() !== undefined || browser.exitCode !== null);
  if (findUrl() === undefined) throw new Error(`Firefox has exited:\n${log}`);

  const socket = new WebSocket(`${findUrl()}/session`);
  await once(socket, 'open');
  socket.on('message', (text) => {
    const response = JSON.parse(String(text));
    socket.emit(`response ${response.id}`, response);
  });
  let lastId = 0;
  async function send(method: string, params: object) {
    const id = ++lastId;
    socket.send(JSON.stringify({ id, method, params }));
    const [response] = await once(socket, `response ${id}`);
    if (response.type === 'error') throw new Error(`${method} failed: ${response.message}`);
    return response.result;
  }
  await send('session.new', { capabilities: {} });
  const { context } = await send('browsingContext.create', { type: 'tab' });

  /** Runs a function in the page. Its result must be a string, a number or a boolean. */
  async function evaluate(run: (argument: string) => unknown, argument = '') {
    const expression = `(${run})(${JSON.stringify(argument)})`;
    const request = { expression, target: { context }, awaitPromise: true };
    const { result, exceptionDetails } = await send('script.evaluate', request);
    if (exceptionDetails) throw new Error(exceptionDetails.text);
    return result.value;
  }
  // A reload fails the evaluation that it interrupts.
  const waitFor = (selector: string) =>
    until(() =>
      evaluate((one) => document.querySelector(one) !== null, selector).catch(() => false),
    );
  return {
    evaluate,
    waitFor,
    goto: (url: string) => send('browsingContext.navigate', { context, url, wait: 'complete' }),
    goBack: () => send('browsingContext.traverseHistory', { context, delta: -1 }),
    async click(selector: string): Promise<void> {
      await waitFor(selector);
      await evaluate((one) => void setTimeout(() => document.querySelector(one).click()), selector);
    },
    async type(selector: string, text: string): Promise<void> {
      await waitFor(selector);
      await evaluate((one) => document.querySelector(one).focus(), selector);
      const actions = [...text].flatMap((value) =>
        ['keyDown', 'keyUp'].map((type) => ({ type, value })),
      );
      await send('input.performActions', {
        context,
        actions: [{ type: 'key', id: 'keys', actions }],
      });
    },
  };
}
