// Encodes and decodes DNS messages with an independent implementation.
import * as packet from 'dns-packet';

export type DnsRecord = {
  readonly name: string;
  readonly type: string;
  readonly ttl?: number;
  readonly data?: unknown;
};
export type DnsMessage = {
  readonly id: number;
  readonly type: 'query' | 'response';
  readonly flags: number;
  readonly rcode?: string;
  readonly flag_aa: boolean;
  readonly flag_tc: boolean;
  readonly questions: readonly { readonly name: string; readonly type: string }[];
  readonly answers: readonly DnsRecord[];
  readonly authorities: readonly DnsRecord[];
  readonly additionals: readonly DnsRecord[];
};

/** Encodes a query. `edns` is the largest datagram that the client accepts. */
export function encodeQuery(name: string, type: string, edns: number | null = null): Uint8Array {
  const additionals =
    edns === null ? [] : [{ type: 'OPT', name: '.', udpPayloadSize: edns, flags: 0, options: [] }];
  const questions = [{ type, name }];
  return packet.encode({ type: 'query', id: 77, flags: 0x0100, questions, additionals });
}

export const readMessage = (bytes: Uint8Array): DnsMessage =>
  packet.decode(Buffer.from(bytes)) as DnsMessage;

/** Formats each answer record as one line. */
export const formatAnswers = ({ answers }: DnsMessage): string[] =>
  answers.map(({ data, type }) => {
    if (type !== 'SRV') return `${type} ${JSON.stringify(data)}`.replaceAll('"', '');
    const { port, target, weight } = data as { port: number; target: string; weight: number };
    return `SRV ${weight} ${port} ${target}`;
  });
