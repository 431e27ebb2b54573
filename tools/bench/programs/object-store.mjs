// An in-memory S3 server for one cluster. SIGUSR2 activates the fault named by the first argument:
// `stall` never responds, `refuse` responds with 403, `trickle` delays each response by a
// second, and `distant` by 100 ms.
import { createServer } from 'node:http';

const [mode, port] = process.argv.slice(2);
const objects = new Map();
let isBad = false;
process.on('SIGUSR2', () => {
  isBad = true;
});

const server = createServer((request, response) => {
  const chunks = [];
  request.on('data', (chunk) => chunks.push(chunk));
  request.on('end', () => {
    if (isBad && mode === 'stall') return;
    if (isBad && mode === 'refuse')
      return respond(response, 403, '<Error><Code>AccessDenied</Code></Error>');
    const act = () => serve(request, response, Buffer.concat(chunks));
    if (isBad) setTimeout(act, mode === 'distant' ? 100 : 1000);
    else act();
  });
});
server.listen(Number(port), '127.0.0.1', () => process.stdout.write('ready\n'));

function serve({ method, url, headers }, response, body) {
  const { pathname, searchParams: query } = new URL(url, 'http://store');
  const key = decodeURIComponent(pathname).split('/').slice(2).join('/');
  if (method === 'PUT') {
    if (headers['if-none-match'] === '*' && objects.has(key)) {
      return respond(response, 412, '<Error><Code>PreconditionFailed</Code></Error>');
    }
    objects.set(key, { body, at: new Date().toISOString() });
    return respond(response, 200, '');
  }
  if (method === 'DELETE') {
    objects.delete(key);
    return respond(response, 204, '');
  }
  if (key === '') return respond(response, 200, listing(query));
  const found = objects.get(key);
  if (found === undefined) return respond(response, 404, '<Error><Code>NoSuchKey</Code></Error>');
  return respond(response, 200, found.body);
}

function listing(query) {
  const [prefix, after] = [query.get('prefix') ?? '', query.get('start-after') ?? ''];
  const names = [...objects.keys()]
    .filter((name) => name.startsWith(prefix) && name > after)
    .sort();
  const delimiter = query.get('delimiter');
  const contents = names.map((name) => {
    const end = delimiter ? name.indexOf(delimiter, prefix.length) : -1;
    if (end !== -1)
      return `<CommonPrefixes><Prefix>${name.slice(0, end + 1)}</Prefix></CommonPrefixes>`;
    const { at, body } = objects.get(name);
    return `<Contents><Key>${name}</Key><LastModified>${at}</LastModified><Size>${body.length}</Size></Contents>`;
  });
  return `<?xml version="1.0"?><ListBucketResult><IsTruncated>false</IsTruncated>${[...new Set(contents)].join('')}</ListBucketResult>`;
}

function respond(response, status, body) {
  response.writeHead(status, {
    'content-length': Buffer.byteLength(body),
    date: new Date().toUTCString(),
    etag: '"x"',
  });
  response.end(body);
}
