// Fuzzes globs and paths, comparing the results with a simple reference grammar and matcher.
import { ensure, ensureEqual } from '../check.mjs';
import { load } from '../load.mjs';
import { textGenerator } from '../mutate.mjs';

const { limits } = await load('base/index');
const { compileGlob, parsePath } = await load('core/paths/index');
const { PathFilter } = await load('core/paths/path-filter');

const isPath = (text) => text === '/' || /^(\/[\w.:@+=~,-]+)+$/.test(text);

/** `ends[i]`: the tokens so far can match exactly the first `i` characters. */
function referenceMatches(pattern, path) {
  let ends = Array.from({ length: path.length + 1 }, (_, i) => i === 0);
  for (const token of pattern.match(/\*\*|./g)) {
    const accepts = (character) =>
      token === '**' || ('*?'.includes(token) ? character !== '/' : character === token);
    const isRun = token.startsWith('*');
    const next = [isRun && ends[0]];
    for (let i = 1; i <= path.length; i++) {
      next[i] = (isRun && ends[i]) || ((isRun ? next : ends)[i - 1] && accepts(path[i - 1]));
    }
    ends = next;
  }
  return ends[path.length];
}

function draw(random, tokens, countMax) {
  const text = Array.from({ length: random.size(countMax) }, () => random.pick(tokens)).join('');
  return `/${text}`.replaceAll(/\/+/g, '/').replace(/(.)\/$/, '$1');
}

/** Returns a path that matches, or nearly matches. */
function pathNear(pattern, random) {
  const filled = pattern.replaceAll(/\*\*|./g, (token) => {
    if (random.oneIn(4 * pattern.length)) return random.pick(['', 'a', '/']);
    if (token === '**') return random.pick(['', 'a', 'b/a', 'a/a/b', 'ab']);
    if (token === '*') return random.pick(['', 'a', 'b', 'aab']);
    return token === '?' ? random.pick(['a', 'b']) : token;
  });
  return isPath(filled) ? filled : draw(random, ['a', 'b', '/'], 20);
}

const tokens = ['a', 'a', 'b', 'ab', '/', '/', '*', '**', '?'];

export const parsers = [
  {
    name: 'syntax',
    weight: 100,
    generate: textGenerator(['/', '/svc/**', '/a/*/b?c', '/x-1/y_2.z:@+=~,'], tokens),
    run(text) {
      ensureEqual(
        parsePath(text) !== null,
        isPath(text),
        'parsePath must agree with the reference grammar',
      );
      const isGlob = isPath(text.replaceAll(/[*?]/g, 'a'));
      ensureEqual(
        compileGlob(text) !== null,
        isGlob,
        'compileGlob must agree with the reference grammar',
      );
      return isGlob;
    },
  },
  {
    name: 'match',
    weight: 200,
    generate(random) {
      const pattern = draw(random, tokens, random.oneIn(20) ? 150 : 16);
      const paths = [pathNear(pattern, random), pathNear(pattern, random)];
      return { pattern, paths, size: pattern.length + paths.join('').length };
    },
    run({ pattern, paths }, random) {
      const glob = compileGlob(pattern);
      return (
        paths.filter((path) => {
          const matches = referenceMatches(pattern, path);
          ensureEqual(
            glob.matches(path),
            matches,
            'the glob must agree with the reference matcher',
          );
          const start = path.slice(0, random.size(path.length));
          if (matches)
            ensure(
              glob.mayStartWith(start),
              'mayStartWith must accept every prefix of a matching path',
            );
          return matches;
        }).length > 0
      );
    },
  },
  {
    name: 'web filter',
    weight: 200,
    generate: textGenerator(['/config/*/LOG', '/etcd/~caf=C3=A9/a='], [...'*?/~= é', '=FF']),
    run(text) {
      const matches = new PathFilter(text).matches(
        isPath(text) ? text : '/etcd/config/=C3=A9/log=',
      );
      if (isPath(text)) ensure(matches, 'a path must find itself');
      return matches;
    },
  },
  {
    // Only the time budget is checked: the reference is too slow at this size.
    name: 'long match',
    generate(random) {
      const repeated = (parts) =>
        draw(random, parts, 8)
          .repeat(limits.pathBytesMax)
          .slice(0, limits.pathBytesMax - 1);
      const [pattern, path] = [tokens, ['a', 'ab']].map(
        (parts) => `${repeated(parts).replaceAll(/\/+/g, '/')}a`,
      );
      return { pattern, path, size: pattern.length + path.length };
    },
    run: ({ pattern, path }) => compileGlob(pattern).matches(path),
  },
];
