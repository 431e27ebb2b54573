// Sends requests to S3 and STS through the configured proxy, and with the configured certificate authorities.
import { readFile } from 'node:fs/promises';
import type { AgentOptions } from 'node:https';
import { urlToHttpOptions } from 'node:url';
import { ClusterError, decodeText, limits, trimBlanks } from '../../base/index.ts';
import type { Env } from './env.ts';
import { createAgent, type Send, sendRequest } from './http.ts';
import { type AwsProfile, expandHome } from './profile.ts';
import { createProxySender } from './proxy.ts';
import { proxyFor } from './proxy-choice.ts';

/** @throws ERR_BAD_ARGUMENT if the CA bundle cannot be used. */
export async function createSender(env: Env, profile: AwsProfile): Promise<Send> {
  const ca = await readCaBundle(env, profile);
  const options: AgentOptions = {
    keepAlive: true,
    // A server may offer to keep idle connections for minutes, and each dead one would cost an attempt.
    timeout: limits.storeIdleConnectionMs,
    ...(ca !== null && { ca }),
  };
  const senders = new Map<string, Send>();
  return async (url, request) => {
    const proxy = proxyFor(url, env);
    const send = senders.getOrInsertComputed(proxy?.href ?? url.protocol, () =>
      proxy === null ? createDirectSender(url, options) : createProxySender(proxy, options),
    );
    return send(url, request);
  };
}

function createDirectSender(example: URL, options: AgentOptions): Send {
  const agent = createAgent(example, options);
  return (url, request) => sendRequest({ ...urlToHttpOptions(url), agent }, request);
}

async function readCaBundle(env: Env, profile: AwsProfile): Promise<string | null> {
  const given = trimBlanks(env['AWS_CA_BUNDLE'] ?? '');
  const path = given || profile['ca_bundle'];
  if (!path) return null;
  const invalid = (reason: string): ClusterError =>
    new ClusterError(
      'ERR_BAD_ARGUMENT',
      `Cannot use "${path}" from ${given ? 'AWS_CA_BUNDLE' : "the profile's ca_bundle"}: ${reason}`,
    );
  const bytes = await readFile(expandHome(path)).catch((error: NodeJS.ErrnoException) => {
    throw invalid(`the file cannot be read (${error.code})`);
  });
  const text = decodeText(bytes);
  if (text === null)
    throw invalid('it is not in UTF-8; convert it, or remove the text between the certificates');
  if (!text.includes('-----BEGIN CERTIFICATE-----'))
    throw invalid('it contains no certificate in PEM format');
  return text;
}
