import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { EditError, editDocument } from '../../../src/cli/doozer/config/edit/edit-document.ts';

const set = (keys, value, literal?) => ({ kind: 'set', keys, value, literal });
const remove = (keys) => ({ kind: 'remove', keys });

// biome-ignore format: one example on each line is easier to read.
const examples = {
  json: [
    ['replaces a value', '{\n  // Port.\n  "port": 1, // Usual.\n  "b": 2\n}', set(['port'], 6432), '{\n  // Port.\n  "port": 6432, // Usual.\n  "b": 2\n}'],
    ['writes a literal', '{"a": 1}', set(['a'], 1.1, '1.10'), '{"a": 1.10}'],
    ['ignores a literal that the format rejects', '{"a": 1}', set(['a'], 16, '0x10'), '{"a": 16}'],
    ['ignores a literal of another value', '{"a": 1}', set(['a'], 2, '3'), '{"a": 2}'],
    ['writes all digits of an integer', '{"a": 1}', set(['a'], 18446744073709551616n), '{"a": 18446744073709551616}'],
    ['writes a large float with an exponent', '{"a": 1}', set(['a'], 1e20), '{"a": 1.0e+20}'],
    ['adds after the last comment', '{\n\t"a": 1 // One.\n}\n', set(['b', 'c'], true), '{\n\t"a": 1, // One.\n\t"b": {\n\t\t"c": true\n\t}\n}\n'],
    ['follows a trailing comma', '[\n  1, // One.\n]\n', set([1], 2), '[\n  1, // One.\n  2,\n]\n'],
    ['follows compact text', '{"a":1,"b":2}', set(['c'], 3), '{"a":1,"b":2,"c":3}'],
    ['opens an empty object', '{\n    "a": {}\n}\n', set(['a', 'b'], 1), '{\n    "a": {\n        "b": 1\n    }\n}\n'],
    ['adds to a list that has only a comment', '[\n  // None.\n]\n', set([0], 1), '[\n  // None.\n  1\n]\n'],
    ['creates parents below a null', '{"a": null}', set(['a', 0, 'b'], 1), '{"a": [{"b": 1}]}'],
    ['adds __proto__ as a key', '{"a": 1}', set(['__proto__', 'b'], 1), '{"a": 1, "__proto__": {"b": 1}}'],
    ['removes the last property', '{\n  "a": 1, // One.\n  "b": 2 // Two.\n}\n', remove(['b']), '{\n  "a": 1 // One.\n}\n'],
    ['removes the only property', '{"a": {\n  "b": 1\n}}', remove(['a', 'b']), '{"a": {}}'],
    ['removes the first item', '[1, /* Two. */ 2]', remove([0]), '[/* Two. */ 2]'],
 ],
  yaml: [
    ['replaces a value', '# Top.\ndb:\n    port:   1   # Usual.\n\nb: 2', set(['db', 'port'], 6432), '# Top.\ndb:\n    port:   6432   # Usual.\n\nb: 2'],
    ['keeps single quotes', "a: 'x'\n", set(['a'], "it's"), "a: 'it''s'\n"],
    ['keeps double quotes', 'a: "x"\n', set(['a'], 'y z'), 'a: "y z"\n'],
    ['leaves a version plain', 'a: 1.2.3\n', set(['a'], '1.2.4'), 'a: 1.2.4\n'],
    ['drops the quotes for a number', 'a: "1"\n', set(['a'], 1.1, '1.10'), 'a: 1.10\n'],
    ['ignores a literal that version 1.1 reads otherwise', '%YAML 1.1\n---\na: 1\n', set(['a'], 10, '010'), '%YAML 1.1\n---\na: 10\n'],
    ['writes infinity', 'a: 1\n', set(['a'], -Infinity), 'a: -.inf\n'],
    ['writes bytes', 'a: !!binary aGk=\n', set(['a'], Uint8Array.of(1,2)), 'a: !!binary "AQI="\n'],
    ['writes a date', 'a: 1\n', set(['a'], new Date('1970-01-01T00:00:00.000Z')), 'a: !!timestamp 1970-01-01T00:00:00.000Z\n'],
    ['fills an empty value', 'a: # Empty.\nb:', set(['a'], 1), 'a: 1 # Empty.\nb:'],
    ['fills a key without a colon', '? a\nb: {c}\n', set(['a'], { x: 1 }), '? a\n:\n  x: 1\nb: {c}\n'],
    ['fills a block key without a colon', '? |\n  a\n', set(['a\n'], 1), '? |\n  a\n: 1\n'],
    ['fills a flow key without a colon', 'b: {c, d}\n', set(['b', 'c'], 1), 'b: {c: 1, d}\n'],
    ['creates parents below a null', 'a: ~ # None.\n', set(['a', 'b', 0], 1), 'a: # None.\n  b:\n    - 1\n'],
    ['keeps a fitting tag', 'a: !!str 1\n', set(['a'], 'x'), 'a: !!str x\n'],
    ['drops another tag', 'a: !!str &x 1\n', set(['a'], 2), 'a: &x 2\n'],
    ['keeps a block scalar', 'a: | # Text.\n    x\n\nb: 1\n', set(['a'], 'one\ntwo\n'), 'a: | # Text.\n    one\n    two\n\nb: 1\n'],
    ['keeps a folded scalar', 'a: >-\n  x\n  y\n', set(['a'], 'one\ntwo'), 'a: >-\n  one\n\n  two\n'],
    ['replaces a block scalar by a number', 'a: |+ # Text.\n  x\n\nb: 1\n', set(['a'], 1), 'a: 1 # Text.\nb: 1\n'],
    ['replaces a scalar of several lines', 'a: one\n  two # Text.\nb: 1\n', set(['a'], 'x'), 'a: x # Text.\nb: 1\n'],
    ['writes lines as a block scalar', 'a: x # Text.', set(['a'], 'one\ntwo\n'), 'a: | # Text.\n  one\n  two\n'],
    ['quotes lines above an indented comment', 'a: x\n    # Text.\n', set(['a'], 'one\ntwo'), 'a: "one\\ntwo"\n    # Text.\n'],
    ['replaces a mapping by a scalar', 'a: # A.\n  b: 1\n  c: 2\n# D.\nd: 1\n', set(['a'], 1), 'a: 1 # A.\n# D.\nd: 1\n'],
    ['replaces an unindented list by a mapping', 'a:\n- 1\n', set(['a'], { b: [2] }), 'a:\n  b:\n  - 2\n'],
    ['keeps flow style', 'a: [1]\n', set(['a'], ['x,y', { b: 1 }]), 'a: ["x,y", {b: 1}]\n'],
    ['keeps a flow list on several lines', '- a: [\n    1,\n  ]\n', set([0, 'a'], [2, 3]), '- a: [\n    2,\n    3,\n  ]\n'],
    ['follows the indentation', 'a:\n    b:\n    - 1\n', set(['c', 'd', 0], { e: 1, f: 2 }), 'a:\n    b:\n    - 1\nc:\n    d:\n    - e: 1\n      f: 2\n'],
    ['adds below indented comments', 'a: {}\n  # b: 1\n\n# End.\n', set(['c'], 1), 'a: {}\n  # b: 1\nc: 1\n\n# End.\n'],
    ['opens an empty mapping', 'a: {} # None.\n  # b: 1\n', set(['a', 'c'], 1), 'a: # None.\n  c: 1\n  # b: 1\n'],
    ['follows the quotes of a list', '- "80:80"', set([1], 'x'), '- "80:80"\n- "x"'],
    ['adds to a pair in a flow list', '[a: 1]\n', set([0, 'b'], 2), '[{a: 1, b: 2}]\n'],
    ['finds a key that is a number', '404: a\n', set(['404'], 'b'), '404: b\n'],
    ['skips an empty document', '---\n---\na: 1\n---\n', set(['b'], 2), '---\n---\na: 1\nb: 2\n---\n'],
    ['removes a setting between comments', 'a: 1 # A.\nb: # B.\n  c: 2\n  # d: 3\n# E.\ne: 1\n', remove(['b']), 'a: 1 # A.\n# E.\ne: 1\n'],
    ['removes the last line', 'a: 1\nb: 2', remove(['b']), 'a: 1'],
    ['removes the only item', 'a: # A.\n  - 1\n', remove(['a', 0]), 'a: [] # A.\n'],
    ['removes the only setting', '# Top.\na: 1\n', remove(['a']), '# Top.\n{}\n'],
    ['removes the first key of an item', '- a: 1 # A.\n  b: 2\n', remove([0, 'a']), '- b: 2\n'],
    ['removes the first key above a comment', '- a: 1\n  # B.\n  b: 2\n', remove([0, 'a']), '-\n  # B.\n  b: 2\n'],
    ['removes below a block scalar', 'a: |+\n  x\nb: 1\n\n   # C.\nc: 2\n', remove(['b']), 'a: |+\n  x\n# C.\nc: 2\n'],
    ['changes the aliases of an anchor', 'a: &x\n  b: 1\nc: &y\n  <<: *x\nd: [*y]\n', set(['a', 'b'], 2), 'a: &x\n  b: 2\nc: &y\n  <<: *x\nd: [*y]\n'],
    ['keeps the anchor of a value', 'a: &x 1\nb: *x\n', set(['a'], [2]), 'a: &x\n  - 2\nb: *x\n'],
    ['overrides an inherited key', 'a: &x {b: 1}\nc:\n  <<: *x\n', set(['c', 'b'], 2), 'a: &x {b: 1}\nc:\n  <<: *x\n  b: 2\n'],
    ['replaces an alias', 'a: &x 1\nb: *x\n', set(['b'], 2), 'a: &x 1\nb: 2\n'],
    ['removes an anchor with its aliases', 'a: [&x 1, *x]\nb: &x 2\nc: *x\n', remove(['a']), 'b: &x 2\nc: *x\n'],
 ],
  toml: [
    ['replaces a value', '[db]\nport   = 1 # Usual.', set(['db', 'port'], 6432), '[db]\nport   = 6432 # Usual.'],
    ['keeps a literal string', "a = 'x'\n", set(['a'], 'C:\\dir'), "a = 'C:\\dir'\n"],
    ['escapes what a literal string cannot contain', "a = 'x'\n", set(['a'], "it's"), "a = \"it's\"\n"],
    ['keeps a multi-line string', 'a = """\nx\n"""\n', set(['a'], 'one\n"two"\n'), 'a = """\none\n\\"two\\"\n"""\n'],
    ['writes a local date', 'a = 1\n', set(['a'], new Date('2020-01-02T00:00:00.000Z'), '2020-01-02'), 'a = 2020-01-02\n'],
    ['writes a float', 'a = 1.5\n', set(['a'], 1, '1.0'), 'a = 1.0\n'],
    ['writes infinity', 'a = 1.5\n', set(['a'], -Infinity), 'a = -inf\n'],
    ['keeps an array on several lines', 'a = [\n    1,\n]\n', set(['a'], [2, 3]), 'a = [\n    2,\n    3,\n]\n'],
    ['adds to a table', '[a]\n  b=1 # B.\n\n# C.\n[c]\n', set(['a', 'x.y'], 2), '[a]\n  b=1 # B.\n  "x.y"=2\n\n# C.\n[c]\n'],
    ['adds above the first table', '# Top.\n\n# A.\n[a]\n', set(['b'], 1), '# Top.\n\nb = 1\n\n# A.\n[a]\n'],
    ['adds a dotted key', 'a.b = 1\nc = 2\n', set(['a', 'd', 'e'], 3), 'a.b = 1\na.d.e = 3\nc = 2\n'],
    ['adds to an inline table', 'a = { b = 1 }\n', set(['a', 'c'], 2), 'a = { b = 1, c = 2 }\n'],
    ['adds an inline table beside others', '[deps]\na = { v = 1 }\n', set(['deps', 'b', 'v'], 2), '[deps]\na = { v = 1 }\nb = { v = 2 }\n'],
    ['adds a table beside its relatives', '[a.b]\nx = 1\n# y = 2\n\n[c]\n', set(['a', 'd', 'x'], 2), '[a.b]\nx = 1\n# y = 2\n\n[a.d]\nx = 2\n\n[c]\n'],
    ['adds to an implicit table', '[a.b]\n\n[c]\n', set(['a', 'x'], 1), '[a.b]\n\n[a]\nx = 1\n\n[c]\n'],
    ['appends to an array of tables', '[[a]]\n[a.b]\n\n[c]\n', set(['a', 1, 'x'], 1), '[[a]]\n[a.b]\n\n[[a]]\nx = 1\n\n[c]\n'],
    ['replaces a table by a scalar', 'x = 1\n\n[a]\nb = 1\n\n[c]\n\n[a.d]\n', set(['a'], 2), 'x = 1\na = 2\n\n[c]\n'],
    ['replaces the content of a table', '[a] # A.\nb = 1\n', set(['a'], { c: 2, d: { e: 3 } }), '[a] # A.\nc = 2\n\n[a.d]\ne = 3\n'],
    ['removes a table', '[a]\nx = 1\n\n[b]\ny = 2\n\n# C.\n[c]\n', remove(['b']), '[a]\nx = 1\n\n# C.\n[c]\n'],
    ['removes the only dotted key', 'a.b = 1\n', remove(['a', 'b']), 'a = {}\n'],
    ['removes dotted keys from an inline table', 'a = { b.c = 1, d = 2, b.e = 3 }\n', remove(['a', 'b']), 'a = { d = 2 }\n'],
    ['removes the only table of an implicit one', '[a.b]\nx = 1\n', remove(['a', 'b']), '[a]\n'],
    ['removes the only item of an array of tables', '[a]\n\n[[a.b]]\nx = 1\n', remove(['a', 'b', 0]), '[a]\nb = []\n'],
 ],
};

describe.each(Object.keys(examples))('the editor of %s', (format) => {
  it.each(examples[format])('%s', async (_, text, edit, expected) => {
    expect(await editDocument(format, text, edit)).toBe(expected);
  });
});

it.each([
  ...['no', 'On', 'y', '~', 'null', '', '1.10', '1e3', '0o17', '0b1', '1_000', '.5', '.inf'],
  ...['12:30', '2020-01-01', '2020-1-1 1:00:00', '<<', '=', '*x', 'a: b', 'a #b', '- a', ' a'],
])('quotes "%s" in YAML, as a key and as a value', async (word) => {
  const result = await editDocument('yaml', 'a: x\n', set([word], word));
  expect(result).toBe(`a: x\n"${word}": "${word}"\n`);
  expect(parse(result, { version: '1.1' })).toEqual({ a: 'x', [word]: word });
});

const anchors = `base: &base
  env: {a: &one 1}
copy: *base
child:
  <<: [*base]
override:
  <<: *base
  env: *one
`;

// biome-ignore format: one example on each line is easier to read.
it.each([
  ['yaml', anchors, set(['copy', 'env'], 1), 'through the alias on line 3; edit the anchored setting on line 2'],
  ['yaml', anchors, remove(['copy', 'env']), 'through the alias on line 3'],
  ['yaml', anchors, set(['child', 'env', 'a'], 2), 'inherited through "<<" from line 2; edit it there'],
  ['yaml', anchors, remove(['child', 'env']), 'inherited through "<<" from line 2'],
  ['yaml', anchors, remove(['override', 'env']), 'would then be inherited through "<<" from line 2'],
  ['yaml', anchors, remove(['base']), 'the alias on line 3 needs the anchored value on line 2'],
  ['yaml', anchors, set(['base', 'env'], {}), 'the alias on line 8 needs'],
  ['yaml', anchors, set(['base'], 1), 'the alias on line 5 needs'],
  ['yaml', 'a: &x 1\nb: &x 2\nc: *x\n', remove(['b']), 'the alias on line 3 needs'],
  ['yaml', 'a: &x k\n*x : 1\n', set(['a'], 'l'), 'the alias on line 2 needs'],
  ['yaml', 'a: 1\n', set(['k'.repeat(2000)], 1), 'the result would be invalid'],
  ['toml', 'a = 1\n', set(['b'], [null]), 'there is no null in TOML'],
  ['toml', 'a = 1\n', set(['b'], Uint8Array.of(1)), 'there are no binary values in TOML'],
  ['toml', 'a = 1\n', remove(['a']), 'the result would be invalid: the document is empty'],
  ['toml', '[[a]]\n', set(['a', 0], 1), 'an item of an array of tables must be a mapping'],
  ['toml', `a = "${'x'.repeat(900_000)}"`, set(['b'], 1), 'a string that is too long for the editor'],
  ['json', '{}', set(Array(10_000).fill('a'), 1), 'at most 100 levels deep'],
  ['json', '{}', set(['a'], Number.NaN), 'a number in JSON must be finite'],
  ['json', '{}', set(['a'], new Date(0)), 'there are no dates or binary values in JSON'],
])('refuses an edit of %s, and says why (%#)', async (format, text, edit, reason) => {
  const error = await editDocument(format, text, edit).catch((thrown) => thrown);
  expect(error).toBeInstanceOf(EditError);
  expect(error.message).toContain(reason);
});
