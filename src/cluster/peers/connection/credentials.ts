import { createHmac, timingSafeEqual } from 'node:crypto'
import { checkKnownOptions, invalidOption, stringOption } from '../../../base/index.ts'
import { type Connection, checkClientTls, isLoopback, type TlsOptions } from '../../../host/index.ts'
import { clusterError } from '../../errors.ts'

/** How the members of a cluster know each other. Without any of it they talk within one machine only. */
export interface PeerCredentials {
  /** The same on every member, 16 characters or more. Each side proves that it knows it, and never sends it. */
  readonly secret?: string
  /** For connections to other members, where they listen with TLS. */
  readonly tls?: TlsOptions
  /** Members have a certificate with this name (common name, DNS name or URI); clients have others. */
  readonly certificateName?: string
}

/** What both sides of a handshake have said, and a proof covers. */
export interface Transcript {
  readonly dialler: readonly string[]
  readonly diallerNonce: Uint8Array
  readonly accepter: readonly string[]
  readonly accepterNonce: Uint8Array
}

export const NONCE_BYTES = 32
const SECRET_CHARS_MIN = 16
const WHERE = 'cluster'
const NOTHING = new Uint8Array(0)

export function checkCredentials(credentials: PeerCredentials): PeerCredentials {
  checkKnownOptions(WHERE, credentials, ['secret', 'tls', 'certificateName'])
  const { secret, tls, certificateName } = credentials
  if (secret !== undefined && (typeof secret !== 'string' || secret.length < SECRET_CHARS_MIN))
    throw invalidOption(
      WHERE,
      'secret',
      '(not shown)',
      `${SECRET_CHARS_MIN} characters or more, such as those of: openssl rand -hex 32`,
    )
  stringOption(WHERE, 'certificateName', certificateName, 'none')
  if (tls !== undefined) checkClientTls(tls)
  return credentials
}

/** Empty without a secret. The two sides prove different things, so that a proof cannot be sent back. */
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

/** Throws `CLUSTER_UNAUTHENTICATED` unless the other side is one that may take part. */
export function checkPeer(
  credentials: PeerCredentials,
  connection: Pick<Connection, 'remoteHost' | 'peerCertificate'>,
  given: Uint8Array,
  expected: Uint8Array,
): void {
  const { secret, certificateName } = credentials
  if (given.length !== expected.length || !timingSafeEqual(given, expected))
    throw unauthenticated('it does not know the secret of this cluster, or one side has none')
  if (certificateName !== undefined && !namesOf(connection).includes(certificateName))
    throw unauthenticated(`its certificate does not carry the name ${JSON.stringify(certificateName)}`)
  if (secret === undefined && certificateName === undefined && !isLoopback(connection.remoteHost))
    throw unauthenticated(
      `it is at ${connection.remoteHost}, and a cluster without a secret keeps to one machine; give all members the same`,
    )
}

function namesOf({ peerCertificate }: Pick<Connection, 'peerCertificate'>): readonly (string | undefined)[] {
  if (peerCertificate === undefined) return []
  return [peerCertificate.commonName, ...peerCertificate.dnsNames, ...peerCertificate.uris]
}

function unauthenticated(why: string): Error {
  return clusterError('CLUSTER_UNAUTHENTICATED', why)
}
