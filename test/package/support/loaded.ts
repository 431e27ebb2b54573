/**
 * A program that imports `doozer` and prints the URLs of all loaded modules as JSON, whether they
 * were imported or required.
 */
export const listLoaded = `
import { Session } from 'node:inspector';

const loaded = new Set();
const session = new Session();
session.connect();
session.on('Debugger.scriptParsed', ({ params }) => loaded.add(params.url));
session.post('Debugger.enable');
await import('doozer');
session.disconnect();
console.log(JSON.stringify([...loaded].filter((url) => url.startsWith('file:'))));
`;
