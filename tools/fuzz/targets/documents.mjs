// Fuzzes the parsers for configuration documents, the input of `doozer import` and `doozer backup put`,
// and the Kubernetes objects that `doozer undo` reads.

import { unlessRejected } from '../check.mjs';
import { load } from '../load.mjs';
import { encodeText, textGenerator } from '../mutate.mjs';

const { parseExportedFiles } = await load('cli/doozer/backup/exported-files');
const { DocumentCollector } = await load('cli/doozer/formats/collector');
const { parsers: formats } = await load('cli/doozer/formats/document');
const { InputError } = await load('cli/doozer/formats/format');
const { DocumentError, parseDocument } = await load('core/documents/index');
const { parseLease, parseMetadata } = await load('cli/doozer/undo/kubernetes/objects');

const tokens = [...'{}[]"\'`\\:,#=&*!|>-? \t\n', '$base64', '!!binary ', '<<: ', '__', '\\u'];
const samples = {
  json: [
    '{"a": {"b": [1e3, null, "\\u00e9"]}, "c": {"$base64": "AP8="}}',
    '[{"key": "a/b", "flags": 0, "value": "AP8="}]',
    '{"header": {"revision": 2, "raft_term": 2}, "kvs": [{"key": "L2E=", "value": "AP8=", "lease": 0}]}',
  ],
  yaml: ['a: &a\n  b: [007, no]\nc:\n  <<: *a\n  d: !!binary AP8=\n  e: |\n    text\n'],
  toml: [
    'a = 1_000\nb.c = [0b11, {d = inf}]\n[[e]]\n"f/g" = 1979-05-27T07:32:00Z\n[e.h]\ni = "x"\n',
  ],
  env: ['export A=1 # note\nB__C="x\\n\ny"\nD=AP8= # doozer:base64\n', "A='it'\\''s'\n"],
  properties: ['a.b = 1 # text\n! note\nc:\\u00e9\\\n  d\n#---\n'],
};

async function documentParser([name, documents]) {
  const parse = await formats[name]();
  return {
    name: `import-${name}`,
    generate: textGenerator(documents, tokens),
    run(text) {
      try {
        // These packages are linear, but can exceed the time budget per byte.
        const input = name === 'yaml' || name === 'toml' ? text.slice(0, 4096) : text;
        parse(input, new DocumentCollector(input, { pathPrefix: '/' }));
        return true;
      } catch (error) {
        if (error instanceof InputError) return false;
        throw error;
      }
    },
  };
}

const configSamples = {
  json: ['// note\n{"a": {"b": [1e3, null, 12345678901234567890]}, "c": "\\u00e9",}'],
  yaml: samples.yaml,
  toml: ["a = 1_000 # note\n[b.c]\nd = [2030-01-01, \"x\", { e = true }]\n[[f]]\ng = '''h'''\n"],
};

const configParser = ([format, documents]) => ({
  name: `config-${format}`,
  generate: textGenerator(documents, tokens),
  run: (text) =>
    parseDocument(format, format === 'yaml' ? text.slice(0, 4096) : text).then(Boolean, (error) => {
      if (error instanceof DocumentError) return false;
      throw error;
    }),
});

export const parsers = [
  ...Object.entries(configSamples).map(configParser),
  ...(await Promise.all(Object.entries(samples).map(documentParser))),
  {
    name: 'backup-put',
    generate: textGenerator(
      ['{"path":"/a","lease":0,"body":"x"}\n{"path":"/b","lease":7,"bodyBase64":"AP8="}\n'],
      tokens,
    ),
    run: (text) =>
      Boolean(unlessRejected(['CliError'], () => parseExportedFiles(encodeText(text)))),
  },
  {
    name: 'kubernetes-object',
    generate: textGenerator(
      [
        '{"apiVersion":"v1","metadata":{"uid":"a","ownerReferences":[{"uid":"b"}]},"spec":{"leaseDurationSeconds":15}}',
        'k8s\0\x12\x13\n\n*\x01aJ\0j\x03"\x01b\x12\x05\n\x01h\x10\x0f',
      ],
      [...tokens, 'null'],
    ),
    run(text) {
      const body = Buffer.from(text, 'latin1');
      return [parseMetadata(body), parseLease(body)].some(Boolean);
    },
  },
];
