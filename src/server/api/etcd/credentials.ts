import { limits } from '../../../base/index.ts';
import { type EtcdError, etcdErrors } from '../../../protocol/etcd/index.ts';
import type { AuthResult, ClientPermissions, Server } from '../rpc/index.ts';
import { toEtcdError } from './errors.ts';
import type { EtcdPeer } from './message-stream.ts';

/** The name under which etcd clients appear among the users of an old secret. */
export const etcdProgram = 'etcd client';

/** A failed authentication. The error must be sent only after `afterMs`, to slow down guessing. */
export class Rejection {
  readonly error: EtcdError;
  readonly afterMs: number;

  constructor(error: EtcdError, afterMs = 0) {
    this.error = error;
    this.afterMs = afterMs;
  }
}

/** @param wrong The error for a wrong credential. */
export function toRejection(
  result: Exclude<AuthResult, { kind: 'right' }>,
  wrong: EtcdError,
): Rejection {
  if (result.kind === 'wrong') return new Rejection(wrong, result.afterMs);
  return new Rejection(
    result.kind === 'unheard' ? etcdErrors.tooManyRequests : toEtcdError(result.why),
  );
}

/** Finds the permissions for each call of one connection. A token overrides a certificate. */
export class Credentials {
  readonly #server: Server;
  readonly #peer: EtcdPeer;
  /** The latest valid token, or an empty string for the certificate, and its permissions. */
  #verified: { readonly token: string; readonly permissions: ClientPermissions } | null = null;
  /**
   * The latest wrong token. Repeating it is not another guess, so the concurrent calls of a client
   * with an outdated token do not lock out its address. It is verified again after the longest
   * delay, because this node may have lagged behind the one that issued it.
   */
  #rejected: { readonly token: string; readonly untilMs: number } | null = null;

  constructor(server: Server, peer: EtcdPeer) {
    this.#server = server;
    this.#peer = peer;
  }

  authenticate(token: string): ClientPermissions | Rejection {
    const server = this.#server;
    if (!server.guarded) return server.anonymous;
    const verified = this.#verified;
    if (verified?.token === token && verified.permissions.refusal() === null) {
      return verified.permissions;
    }
    const permissions = token === '' ? this.#checkCertificate() : this.#checkToken(token);
    if (permissions instanceof Rejection) return permissions;
    const refusal = permissions.refusal();
    if (permissions === server.anonymous) {
      return refusal === null ? permissions : new Rejection(etcdErrors.userNameEmpty);
    }
    if (refusal !== null) return new Rejection(toEtcdError(refusal));
    this.#verified = { token, permissions };
    return permissions;
  }

  #checkCertificate(): ClientPermissions {
    const { credentials, anonymous } = this.#server;
    const { commonName } = this.#peer;
    return commonName === null
      ? anonymous
      : (credentials.authenticateCertificate(commonName) ?? anonymous);
  }

  #checkToken(token: string): ClientPermissions | Rejection {
    const { credentials, environment } = this.#server;
    const nowMs = environment.clock.now();
    if (this.#rejected?.token === token && nowMs < this.#rejected.untilMs) {
      return new Rejection(etcdErrors.invalidToken);
    }
    const result = credentials.authenticateToken(token, this.#peer.address, etcdProgram);
    if (result.kind === 'right') return result.rights;
    if (result.kind === 'wrong')
      this.#rejected = { token, untilMs: nowMs + limits.wrongSecretMsMax };
    return toRejection(result, etcdErrors.invalidToken);
  }
}
