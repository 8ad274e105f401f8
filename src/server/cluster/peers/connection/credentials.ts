import { createHmac, timingSafeEqual } from 'node:crypto'
import { checkKnownOptions, stringOption } from '../../../../platform/base/index.ts'
import {
  type Connection,
  checkClientTls,
  checkServerSecret,
  isLoopback,
  type TlsOptions,
} from '../../../../platform/host/index.ts'
import { clusterError } from '../../errors.ts'

/**
 * Credentials with which members authenticate each other. Without a secret or a certificate name, only loopback peers
 * are accepted.
 */
export interface PeerCredentials {
  /** Shared secret of at least 16 characters. It is verified by challenge-response and never sent. */
  readonly secret?: string
  /** TLS options for outbound connections, if the members listen with TLS. */
  readonly tls?: TlsOptions
  /** Name (common name, DNS name or URI) that members' certificates carry and clients' certificates do not. */
  readonly certificateName?: string
}

/** The handshake fields of both sides, which the HMAC covers. */
export interface Transcript {
  readonly dialler: readonly string[]
  readonly diallerNonce: Uint8Array
  readonly accepter: readonly string[]
  readonly accepterNonce: Uint8Array
}

export const NONCE_BYTES = 32
const WHERE = 'cluster'
const NOTHING = new Uint8Array(0)

export function checkCredentials(credentials: PeerCredentials): PeerCredentials {
  checkKnownOptions(WHERE, credentials, ['secret', 'tls', 'certificateName'])
  const { secret, tls, certificateName } = credentials
  if (secret !== undefined) checkServerSecret(`${WHERE}: secret`, secret)
  stringOption(WHERE, 'certificateName', certificateName, 'none')
  if (tls !== undefined) checkClientTls(tls)
  return credentials
}

/** HMAC of the transcript, empty without a secret. It includes the side, which prevents reflection attacks. */
export function challengeResponse(
  { secret }: PeerCredentials,
  side: 'dialler' | 'accepter',
  transcript: Transcript,
): Uint8Array {
  if (secret === undefined) return NOTHING
  const { dialler, diallerNonce, accepter, accepterNonce } = transcript
  const signed = JSON.stringify(['fenbu peer', side, dialler, accepter])
  return createHmac('sha256', secret).update(diallerNonce).update(accepterNonce).update(signed).digest()
}

/** Throws `CLUSTER_UNAUTHENTICATED` unless the peer satisfies the credentials. */
export function checkPeer(
  credentials: PeerCredentials,
  connection: Pick<Connection, 'remoteHost' | 'peerCertificate'>,
  given: Uint8Array,
  expected: Uint8Array,
): void {
  const { secret, certificateName } = credentials
  if (given.length !== expected.length || !timingSafeEqual(given, expected))
    throw unauthenticated(
      'the peer has a different cluster secret, or only one side has one; give both the same --users or --cluster-secret-file',
    )
  if (certificateName !== undefined && !namesOf(connection).includes(certificateName))
    throw unauthenticated(
      `the certificate of the peer does not carry the name ${JSON.stringify(certificateName)}`,
    )
  if (secret === undefined && certificateName === undefined && !isLoopback(connection.remoteHost))
    throw unauthenticated(
      `the peer is at ${connection.remoteHost}, but a cluster without a secret accepts loopback peers only; give all members the same --users or --cluster-secret-file`,
    )
}

function namesOf({ peerCertificate }: Pick<Connection, 'peerCertificate'>): readonly (string | undefined)[] {
  if (peerCertificate === undefined) return []
  return [peerCertificate.commonName, ...peerCertificate.dnsNames, ...peerCertificate.uris]
}

function unauthenticated(why: string): Error {
  return clusterError('CLUSTER_UNAUTHENTICATED', why)
}
