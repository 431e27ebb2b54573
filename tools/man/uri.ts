// doozer-uri(7): the URI syntax that `src/client/discovery` parses.
import { body, page, seeAlso } from './roff.ts';

const syntax = `  doozer:?ca=HOST:PORT&ca=HOST:PORT&cn=NAME&sk=SECRET

The text after "doozer:?" is parsed like an HTTP query string: pairs are separated by "&" or ";", and percent and plus
encodings are decoded. Unknown keys are ignored. A bare HOST:PORT, or a comma-separated list of them, is short for a URI
that contains only these addresses.`;

const keys = `  ca  the address of a node, HOST or HOST:PORT. The default port is 8046, and an IPv6 address goes in brackets.
      May be repeated. All are tried, and one reachable node is enough, since the client learns the others from it
  cn  the name of a cluster. With a boot cluster ("-b", DOOZER_BOOT_URI), the name is looked up there, and the announced
      addresses replace those of "ca". Without a boot cluster it is ignored, and "ca" is required
  sk  a secret of the cluster, which is sent to each node right after connecting
  prefer  the address of a node to use as long as it responds, such as a nearby replica. May be repeated
  un  accepted and ignored
  tlsca, tlscert, tlskey  for TLS, which "doozers:?" in place of "doozer:?" enables: PEM files with the CAs to trust
      (by default the public ones), a client certificate, and its key. In place of a file, "tlsca=der:CERT.CERT" contains
      the certificates themselves, each as DER in base64url; "doozer access add --uri" prints such a URI`;

const lookUp = `Each running voter announces its address in the file /ctl/ns/NAME/ID of its boot cluster, if it has
one. Clients look up a name by reading all files in /ctl/ns/NAME in the boot cluster.`;

const secrets = `Keep a URI with a secret in the environment or in a file, since other users can see command lines.`;

const examples = `  doozer -a 'doozer:?ca=10.0.0.1:8046&ca=10.0.0.2:8046' rev
  DOOZER_URI='doozer:?ca=[::1]:8046' doozer rev
  doozer -a 'doozer:?ca=10.0.0.1&prefer=10.0.1.7' get /motd
  doozer -b 'doozer:?ca=boot.example.org' -a 'doozer:?cn=prod' rev`;

export const uriPage = (version: string): string =>
  page({ name: 'doozer-uri', section: 7, summary: 'the address of a doozer cluster', version }, [
    ['SYNOPSIS', body(syntax)],
    ['KEYS', body(keys)],
    ['NAMES', body(lookUp)],
    ['SECRETS', body(secrets)],
    ['EXAMPLES', body(examples)],
    seeAlso('doozer(1)', 'doozerd(8)'),
  ]);
