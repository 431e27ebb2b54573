// DNS queries against a zone. An independent implementation, dns-packet, must be able to read every response.
import packet from 'dns-packet';
import { ensure, ensureEqual } from '../check.mjs';
import { load } from '../load.mjs';
import { concat, mutateBytes, mutateText } from '../mutate.mjs';

const { Zone } = await load('agent/gateway/zone');
const { readQuery } = await load('agent/gateway/dns-wire/index');

const endpoint = (id, address, weight = 100) => ({
  id,
  address,
  weight,
  ports: { Metrics: 9090 },
  tags: ['v1.2', 'Blue'],
});
const services = new Map([
  [
    'web',
    [endpoint('a', '10.0.0.5:80'), endpoint('b', '10.0.0.5:81', 7), endpoint('c', '[fd00::1]:80')],
  ],
  // This service has too many instances for one UDP response.
  ['big', Array.from({ length: 90 }, (_, i) => endpoint(`i${i}`, `10.0.1.${i}:80`))],
  ['off', []],
]);
const directory = {
  isLoaded: true,
  endpoints: (service) => services.get(service) ?? null,
  usableEndpoints: (service) => services.get(service) ?? null,
  instanceAddress: (service, id) =>
    services.get(service)?.find((it) => it.id === id)?.address ?? null,
};

const names = ['doozer', 'ns.doozer', 'service.doozer', 'example.com'].concat(
  [
    'web',
    'WEB',
    'big',
    'off',
    'a.web',
    '_tcp.web',
    '_metrics._tcp.web',
    '_big._tcp',
    '_web._blue',
    'v1.2.big',
  ].map((name) => `${name}.service.doozer`),
);
const types = ['A', 'AAAA', 'SRV', 'SOA', 'NS', 'ANY', 'AXFR', 'TXT'];
const words = ['.', '_tcp.', 'web.', 'service.', 'x'.repeat(63)];

function generate(random) {
  const name = random.pick(names);
  const option = { type: 'OPT', name: '.', udpPayloadSize: random.pick([0, 600, 4096]) };
  const query = packet.encode({
    id: 77,
    questions: [
      {
        type: random.pick(types),
        name: random.oneIn(3) ? mutateText(name, random, { words }) : name,
      },
    ],
    additionals: [option, { type: 'A', name: 'x', data: '10.0.0.1' }].filter(() => random.oneIn(2)),
  });
  return random.oneIn(4) ? concat([query]) : mutateBytes(query, random);
}

export const parsers = [
  {
    name: 'query',
    generate,
    run(message, random) {
      const draw = () => random.below(1000) / 1000;
      const zone = new Zone({
        directory,
        domain: 'doozer',
        nameServerAddresses: () => ['10.0.0.1'],
        random: draw,
      });
      const query = readQuery(message);
      // The second response comes from the cache.
      for (const isDatagram of [random.oneIn(2), random.oneIn(2)]) {
        const response = zone.answer(message, isDatagram);
        ensure(
          (response === null) === (query === null),
          'a message must get a response if and only if it is a query',
        );
        if (response === null) return false;
        const sizeMax = Math.max(512, query.edns?.sizeMax ?? 0);
        ensure(
          !isDatagram || response.length <= sizeMax,
          'a UDP response must fit the size limit of the client',
        );
        const { id, type } = packet.decode(Buffer.from(response));
        ensureEqual(packet.decode.bytes, response.length, 'a response must have no trailing bytes');
        ensureEqual(
          [id, type],
          [(message[0] << 8) | message[1], 'response'],
          'the header must mark a response and repeat the query id',
        );
      }
      return query.errorCode === 0;
    },
  },
];
