// Fuzzes the parser of AWS's configuration files.
import { ensureEqual } from '../check.mjs';
import { load } from '../load.mjs';
import { textGenerator } from '../mutate.mjs';

const { parseIni } = await load('io/object-store/ini');

const documents = [
  '[default]\nregion = eu-west-1 ; note\ns3 =\n  addressing_style = path\n',
  '# note\r\n[profile "a b"]\r\n\tAWS_ACCESS_KEY_ID: id\r\n\tcredential_process = get\r\n\t\t--json\r\n',
  '[DEFAULT]\noutput =\n[services s]\nsts =\n  endpoint_url = http://sts:80\n',
];
const words = [...'[]=:#; \t\r\n', '\n  ', '[DEFAULT]', '__proto__'];

export const parsers = [
  {
    name: 'file',
    generate: textGenerator(documents, words),
    run(text) {
      const { invalidLineNumber, sections } = parseIni(`${text}\n[last]\nkey = value`);
      ensureEqual(sections.get('last').get('key'), 'value', 'a section must not affect the next');
      return invalidLineNumber === null;
    },
  },
];
