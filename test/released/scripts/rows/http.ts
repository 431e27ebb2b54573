import { type Row, sh } from '../row.ts';

export const httpRows: Row[] = [
  {
    name: 'HTTP: write, update conditionally, list and delete',
    since: '0.2.0',
    isMain: true,
    sh: sh`
      code() { curl -sS -o /dev/null -w '%{http_code}\n' "$@"; }
      echo hello | curl -fsST- "$URL/v1/tree/dir/a"
      curl -fsS --etag-save tag "$URL/v1/tree/dir/a"
      for attempt in 1 2; do code -X PUT -d "$attempt" -H "If-Match: $(cat tag)" "$URL/v1/tree/dir/a"; done
      for attempt in 1 2; do code -X PUT -d me -H 'If-None-Match: *' "$URL/v1/tree/dir/lock?length=1h"; done
      curl -fsS "$URL/v1/tree/dir/"
      curl -fsS "$URL/v1/tree/dir?recursive"
      curl -fsS -X DELETE "$URL/v1/tree/dir/lock"
      code "$URL/v1/tree/dir/lock"`,
  },
  {
    name: 'HTTP: a transaction, keys and a long poll',
    since: '0.2.0',
    sh: sh`
      curl -fsS "$URL/v1/transaction" -d '{
        "compares": [{ "compare": "absent", "path": "/jobs/7" }],
        "ifTrue": [{ "operation": "set", "path": "/jobs/7", "body": "done" }]
      }'
      curl -fsS -X POST "$URL/v1/keys/tickets?form=short&n=2"
      curl -fsS "$URL/v1/watch?glob=/jobs/*&from=0&wait=30s" | grep '"event":"set"'`,
  },
  {
    name: 'HTTP: delete a directory with a trailing slash',
    since: '0.3.0',
    given: { '/old/a': '1', '/older': '2' },
    sh: sh`curl -fsS -X DELETE "$URL/v1/tree/old/?recursive"`,
    varies: /(?<=doozer:)\d+|(?<=--change )\S+/g,
    differs: { '0.4.0': { failed: 'refused a path with a trailing slash' } },
  },
];
