// Fuzzes the parser for the XML responses of S3 and STS.
import { ensureEqual } from '../check.mjs';
import { load } from '../load.mjs';
import { textGenerator } from '../mutate.mjs';

const { parseXml, findText } = await load('io/object-store/xml');

const documents = [
  '<?xml version="1.0"?>\n<ListBucketResult xmlns="urn:s3"><Prefix/><IsTruncated>true</IsTruncated>' +
    '<Contents><Key>a&amp;b&#x2F;&#233;</Key><Size>48</Size></Contents></ListBucketResult>',
  '<Error><Code>NoSuchKey</Code><!-- note --><Message>&quot;k&quot; &lt;is&gt; missing</Message></Error>',
  '<s:Response a="1"><s:Credentials><Key >id</Key ><Token b="/" /></s:Credentials></s:Response>',
];
const words = [
  ...'<>/&;: ',
  '<a>',
  '</a>',
  '<a/>',
  '<a ',
  '<?',
  '?>',
  '<!--',
  '-->',
  '&#',
  '&#x110000;',
  '&constructor;',
];

const escaped = (text) => text.replaceAll(/[<&]/g, (character) => `&#${character.charCodeAt(0)};`);
const format = ({ name, text, children }) =>
  `<${name}>${escaped(text)}${children.map(format).join('')}</${name}>`;

const generateFlat = textGenerator(documents, words);

export const parsers = [
  {
    name: 'document',
    generate(random) {
      // Sometimes generate deep nesting directly, because mutations alone never produce thousands
      // of balanced tags.
      const depth = random.oneIn(500) ? random.size(9000) : 0;
      return `${'<a>'.repeat(depth)}${generateFlat(random)}${'</a>'.repeat(depth)}`;
    },
    run(text) {
      const root = parseXml(text);
      if (root === null) return false;
      findText(root, 'Key');
      ensureEqual(parseXml(format(root)), root, 'round trip');
      return true;
    },
  },
  {
    name: 'entities',
    generate: textGenerator(
      ['&amp;', '&#65;', 'a&lt;b', '&valueOf;'],
      ['&', ';', '#', 'x', 'quot', 'apos', 'gt'],
    ),
    run(text) {
      const root = parseXml(`<a>${text}</a>`);
      if (root === null || /<|&#|&(amp|lt|gt|quot|apos);/.test(text)) return false;
      ensureEqual(root.text, text, 'an unknown entity must stay unchanged');
      return true;
    },
  },
];
