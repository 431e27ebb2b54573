// A probe loaded into the measured node (node --import). Replies to each IPC message with the calls of
// each function, and the promises and timers that each module has created, since the previous message.
import { createHook } from 'node:async_hooks';
import { readFileSync } from 'node:fs';
import { Session } from 'node:inspector';
import { fileURLToPath } from 'node:url';

const session = new Session();
session.connect();
session.post('Profiler.enable');
session.post('Profiler.startPreciseCoverage', { callCount: true });

const filesByBundle = new Map();

/** Returns the source file at a position in a script. A bundle has a comment before each file. */
function findFile(url, key, position) {
  if (!url.endsWith('.cjs')) return url.replace(/^.*\/(?=node_modules\/|dist\/)/, '');
  if (!filesByBundle.has(url)) {
    const starts = [];
    let offset = 0;
    const lines = readFileSync(url.startsWith('file:') ? fileURLToPath(url) : url, 'latin1');
    for (const [line, text] of lines.split('\n').entries()) {
      if (/^\/\/ (dist|src|node_modules)\//.test(text))
        starts.push({ file: text.slice(3), line, offset });
      offset += text.length + 1;
    }
    filesByBundle.set(url, starts);
  }
  return filesByBundle.get(url).findLast((start) => start[key] <= position)?.file ?? url;
}

let resources = new Map();
const kinds = { PROMISE: 'promises', Timeout: 'timers', Immediate: 'timers' };
const hook = createHook({
  init(_id, type) {
    if (!(type in kinds)) return;
    const [, url = 'node:', line = 0] =
      /(\/\S+(?:dist|node_modules)\/\S+):(\d+):/.exec(new Error().stack) ?? [];
    const key = `${kinds[type]} ${url} ${line}`;
    resources.set(key, (resources.get(key) ?? 0) + 1);
  },
});

// The hook makes calls of its own, so the two are counted in separate periods.
process.on('message', (next) => {
  session.post('Profiler.takePreciseCoverage', (_error, { result }) => {
    hook.disable();
    const calls = result.flatMap(({ url, functions }) =>
      functions.flatMap(({ functionName, ranges: [{ count, startOffset }] }) =>
        count === 0 || url === import.meta.url
          ? []
          : [[findFile(url, 'offset', startOffset), functionName, count]],
      ),
    );
    const created = [...resources].map(([key, count]) => {
      const [kind, url, line] = key.split(' ');
      return [findFile(url, 'line', Number(line)), kind, count];
    });
    resources = new Map();
    process.send?.({ calls, created });
    session.post('Profiler.takePreciseCoverage');
    if (next === 'resources') hook.enable();
  });
});
process.channel?.unref();
