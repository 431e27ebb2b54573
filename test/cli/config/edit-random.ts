// Writes random documents in varied styles, and records which setting each comment belongs to.

const names = ['a', 'b', 'port', 'x-y', 'a.b', 'two words', 'on', '1', 'é', '#'];
const strings = [
  ...['text', 'two words', '', ' lead', 'no', 'Off', '~', '1.10', '12:30', '2020-01-01', '0o7'],
  ...['1_000', '1e3', '-', '--flag', 'a: b', 'a #b', 'a, b', '[x]', '*x', '<<', 'http://h:1/?q'],
  ...["it's", 'say "x"', 'a\\b', "'''", '"""', '\t', '\x7f\x1b', '\u2028', '😀', '---'],
  ...['one\ntwo', 'one\n\ntwo\n', 'one\n  two\n', 'one\n\n', '\n', 'line\n'],
];

export const isCollection = (value) => typeof value === 'object' && value !== null;

export const listEntries = (value) =>
  Array.isArray(value) ? [...value.entries()] : Object.entries(value);

const quote = (text) =>
  JSON.stringify(text).replace(
    /[\x7f\u2028]/g,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );

const isTable = (value) => isCollection(value) && !Array.isArray(value);

export class RandomDocument {
  /** A comment above a setting belongs to the parent, and one at the end of a line to the setting. */
  comments = [];
  #format;
  #numbers;

  constructor(format, numbers) {
    this.#format = format;
    this.#numbers = numbers;
  }

  below = (limit) => this.#numbers.next().value % limit;
  pick = (choices) => choices[this.below(choices.length)];
  name = () => this.pick(names);

  value(depth) {
    if (depth > 0 && this.below(2) === 0) return this.collection(depth, this.below(4));
    if (this.below(2) === 0) return this.pick(strings);
    return this.pick([0, -7, 8080, 1.5, 1e-7, true, false, this.#format === 'toml' ? 1 : null]);
  }

  collection(depth, size, isList = this.below(3) === 0) {
    const hasTables = isList && depth > 1 && this.below(2) === 0;
    const items = Array.from({ length: size }, () =>
      hasTables ? this.collection(depth - 1, this.below(3), false) : this.value(depth - 1),
    );
    return isList ? items : Object.fromEntries(items.map((item) => [this.name(), item]));
  }

  print(value) {
    const text = {
      json: () => `${this.#above([], '')}${this.#brackets(value, [], '')}\n`,
      yaml: () => this.pick(['', '---\n']) + this.#yamlBlock(value, [], ''),
      toml: () => this.#tomlTable(value, []),
    }[this.#format]();
    return this.below(5) === 0 ? text.replace(/(?<!\n|line|two)\n$/, '') : text;
  }

  #comment(owner) {
    const text = `note${this.comments.length}, "x" ]`;
    this.comments.push({ text, owner });
    return this.#format !== 'json' ? `# ${text}` : this.pick([`// ${text}`, `/* ${text} */`]);
  }

  #above = (owner, indent) =>
    (this.below(6) ? '' : '\n') + (this.below(4) ? '' : `${indent}${this.#comment(owner)}\n`);

  #after = (owner) => (this.below(3) ? '' : this.pick([' ', '   ']) + this.#comment(owner));

  #key(name) {
    const isBare = this.#format !== 'json' && /^(?!on|1)[\w-]+$/.test(name) && this.below(5);
    return isBare ? name : quote(name);
  }

  #scalar(value) {
    if (typeof value !== 'string') return value === 1e-7 ? '1.0e-7' : String(value);
    if (this.#format === 'json') return quote(value);
    if (this.#format === 'yaml' && /^t[\w ]+$/.test(value) && this.below(3))
      return this.pick(['', '', '!!str ', '&unused ']) + value;
    if (this.#format === 'toml' && /^[\w\n ]+$/.test(value) && this.below(3) === 0)
      return this.pick([`"""\n${value}"""`, `'''\n${value}'''`]);
    return /^[ -&(-~]*$/.test(value) && this.below(2) ? `'${value}'` : quote(value);
  }

  /** `indent` is null where the value must stay on one line. */
  #brackets(value, path, indent) {
    if (!isCollection(value)) return this.#scalar(value);
    const isList = Array.isArray(value);
    const [open, close] = isList ? '[]' : '{}';
    const isToml = this.#format === 'toml';
    const inner = indent === null || (isToml && !isList) || !this.below(3) ? null : `${indent}  `;
    const print = (key, item, at) => {
      if (isList) return this.#brackets(item, at, inner);
      if (isToml) return this.#tomlPairs([key], item, path, null).join(', ');
      return `${this.#key(key)}: ${this.#brackets(item, at, inner)}`;
    };
    const entries = listEntries(value).map(([key, item]) => [
      key,
      print(key, item, [...path, key]),
    ]);
    if (inner === null) {
      const padding = this.pick(['', ' ']);
      return open + padding + entries.map(([, entry]) => entry).join(', ') + padding + close;
    }
    const lines = entries.map(([key, entry], i) => {
      const comma = i < entries.length - 1 || this.below(2) ? ',' : '';
      return `${this.#above(path, inner)}${inner}${entry}${comma}${this.#after([...path, key])}\n`;
    });
    return `${open}${this.#after(path)}\n${lines.join('')}${this.#above(path, inner)}${indent}${close}`;
  }

  #yamlBlock(value, path, indent, isCompact = false) {
    const lines = listEntries(value).map(([key, item], i) => {
      const at = [...path, key];
      const isItem = Array.isArray(value);
      const start = isCompact && i === 0 ? '' : this.#above(path, indent) + indent;
      const head = start + (isItem ? '-' : `${this.#key(key)}:`);
      if (item === null && this.below(2)) return `${head}${this.#after(at)}\n`;
      if (typeof item === 'string' && /^\w+\n.*(?<!\n\n)$/s.test(item) && this.below(3)) {
        const body = item.replace(/^(?=.)/gm, `${indent}   `).replace(/\n$/, '');
        return `${head} |${item.endsWith('\n') ? '' : '-'}${this.#after(at)}\n${body}\n`;
      }
      if (!isCollection(item) || listEntries(item).length === 0 || this.below(4) === 0) {
        const gap = this.below(10) ? ' ' : `\n${indent}  `;
        return `${head}${gap}${this.#brackets(item, at, `${indent}  `)}${this.#after(at)}\n`;
      }
      if (isItem && this.below(4))
        return `${head} ${this.#yamlBlock(item, at, `${indent}  `, true)}`;
      const step = this.pick(['  ', '    ', Array.isArray(item) && !isItem ? '' : ' ']);
      const anchor = this.below(8) ? '' : ' &unused';
      return `${head}${anchor}${this.#after(at)}\n${this.#yamlBlock(item, at, indent + step)}`;
    });
    return lines.join('');
  }

  #tomlPairs(keys, value, path, indent) {
    const at = [...path, ...keys];
    if (isTable(value) && listEntries(value).length > 0 && this.below(2)) {
      return listEntries(value).flatMap(([key, item]) =>
        this.#tomlPairs([...keys, key], item, path, indent),
      );
    }
    const name = keys.map((key) => this.#key(key)).join('.');
    const pair = `${name}${this.pick([' = ', '='])}${this.#brackets(value, at, indent)}`;
    return [
      indent === null ? pair : `${this.#above(path, indent)}${indent}${pair}${this.#after(at)}\n`,
    ];
  }

  #tomlTable(value, path) {
    const indent = this.pick(['', '', '  ']);
    let [pairs, tables] = ['', ''];
    for (const [key, item] of listEntries(value)) {
      const isTableList = Array.isArray(item) && item.length > 0 && item.every(isTable);
      if (isTable(item) && this.below(3)) tables += this.#tomlTable(item, [...path, key]);
      else if (isTableList && this.below(3))
        tables += item.map((table, i) => this.#tomlTable(table, [...path, key, i])).join('');
      else pairs += this.#tomlPairs([key], item, path, indent).join('');
    }
    const isItem = typeof path.at(-1) === 'number';
    if (path.length === 0 || (!isItem && pairs === '' && tables !== '' && this.below(3)))
      return pairs + tables;
    const name = path.flatMap((key) => (typeof key === 'string' ? [this.#key(key)] : [])).join('.');
    const header = isItem ? `[[${name}]]` : `[${name}]`;
    return `${this.#above(path.slice(0, -1), '')}${header}${this.#after(path)}\n${pairs}${tables}`;
  }
}
