// Many clusters have one CA for members and users, and some put the members' addresses into every
// certificate. A certificate alone therefore does not show that its holder is a member.
import type { X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import type { Duplex } from 'node:stream';
import { connect, TLSSocket } from 'node:tls';
import { limits, unmapIpv4Address } from '../../base/index.ts';
import type { Certificates } from './certificates.ts';
import { getBareHost, matchesAddress } from './material.ts';
import { connectionOptions } from './options.ts';
import { checkPeerCertificate, getVerifiedCommonName } from './peers.ts';
import { SourceVerifier } from './source-verifier.ts';

/** A client's certificate that would suit a peer. */
export type PresentedCertificate = {
  readonly commonName: string | null;
  readonly hasOwnSubject: boolean;
  readonly isValidFor: (address: string) => boolean;
  /** Returns true if the node at `address` had the same subject when it was last dialled. */
  readonly isSubjectAt: (address: string) => boolean;
  /** Dials the addresses until one has the same subject. Never rejects. */
  readonly findSubjectAmong: (addresses: readonly string[]) => Promise<void>;
  /** Resolves to true if the certificate is valid for the address that the client connects from. */
  readonly isValidForSource: () => Promise<boolean>;
};

/** Identifies the holder across renewals. Without a common name, many holders share a subject. */
const getSubject = ({ subject = '', subjectAltName = '' }: X509Certificate): string =>
  /^CN=/m.test(subject) ? subject : `${subject}\n${subjectAltName}`;

/** Compares the certificates of clients with those that the members present on their own ports. */
export class MemberCertificates {
  readonly #own: Certificates;
  readonly #sources = new SourceVerifier();
  readonly #subjectByAddress = new Map<string, string>();
  readonly #pendingByAddress = new Map<string, Promise<void>>();

  constructor(own: Certificates) {
    this.#own = own;
  }

  /** Returns `null` unless the client's certificate would suit a peer. */
  describe(socket: Duplex): PresentedCertificate | null {
    if (!(socket instanceof TLSSocket)) return null;
    if (checkPeerCertificate(socket, this.#own) !== null) return null;
    const [leaf, own] = [socket.getPeerX509Certificate(), socket.getX509Certificate()];
    if (leaf === undefined || own === undefined) return null;
    const subject = getSubject(leaf);
    const source = unmapIpv4Address(socket.remoteAddress ?? '');
    return {
      commonName: getVerifiedCommonName(socket),
      hasOwnSubject: subject === getSubject(own),
      isValidFor: (address) => matchesAddress(leaf, address),
      isSubjectAt: (address) => this.#subjectByAddress.get(address) === subject,
      findSubjectAmong: (addresses) => this.#findSubject(subject, addresses),
      isValidForSource: () => isAnyTrue([this.#sources.isValidFor(leaf, source)]),
    };
  }

  async #findSubject(subject: string, addresses: readonly string[]): Promise<void> {
    const subjects = this.#subjectByAddress;
    for (const address of subjects.keys())
      if (!addresses.includes(address)) subjects.delete(address);
    await isAnyTrue(
      addresses.map((address) =>
        this.#refresh(address).then(() => subjects.get(address) === subject),
      ),
    );
  }

  #refresh(address: string): Promise<void> {
    const pending = this.#pendingByAddress.getOrInsertComputed(address, () =>
      this.#readCertificateAt(address)
        .then((leaf) => void (leaf && this.#subjectByAddress.set(address, getSubject(leaf))))
        .finally(() => this.#pendingByAddress.delete(address)),
    );
    return pending;
  }

  #readCertificateAt(address: string): Promise<X509Certificate | undefined> {
    const { checkAdmission, getDialCertificates } = this.#own;
    const host = getBareHost(address);
    return new Promise((resolve, reject) => {
      const socket = connect({
        ...connectionOptions(getDialCertificates(), checkAdmission),
        host,
        port: Number(address.slice(address.lastIndexOf(':') + 1)),
        ...(isIP(host) === 0 && { servername: host }),
      });
      const timer = setTimeout(() => socket.destroy(), limits.tlsHandshakeMs).unref();
      socket.unref().on('error', reject);
      socket.once('secureConnect', () => {
        resolve(socket.getPeerX509Certificate());
        socket.resume().end();
      });
      socket.once('close', () => {
        clearTimeout(timer);
        resolve(undefined);
      });
    });
  }
}

/** A check that fails, or takes longer than `limits.peerIdentificationMs`, counts as false. */
function isAnyTrue(checks: readonly Promise<boolean>[]): Promise<boolean> {
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, limits.peerIdentificationMs, false).unref();
    void Promise.allSettled(checks.map(async (check) => (await check) && resolve(true))).then(
      () => {
        clearTimeout(timer);
        resolve(false);
      },
    );
  });
}
