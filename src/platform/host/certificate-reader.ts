import { type PeerCertificate as NodeCertificate, TLSSocket } from 'node:tls'
import type { ByteStream } from '../base/index.ts'
import type { PeerCertificate } from './peer-certificate.ts'

/** Returns the peer's certificate, or undefined if it has none that was verified. */
export function peerCertificate(socket: ByteStream): PeerCertificate | undefined {
  if (!(socket instanceof TLSSocket) || !socket.authorized) return undefined
  // Not `getPeerX509Certificate`: on a client it removes the certificate from the socket, so that later reads find none.
  const certificate = socket.getPeerCertificate()
  // Node returns an empty object if the peer has no certificate, and null if the socket is destroyed.
  if (certificate?.fingerprint256 === undefined) return undefined
  return readCertificate(certificate)
}

/** The names and the fingerprint of a certificate. It does not verify them. @internal */
export function readCertificate(certificate: NodeCertificate): PeerCertificate {
  const names = alternativeNames(certificate.subjectaltname ?? '')
  const of = (type: string): string[] => names.filter((name) => name.type === type).map((name) => name.value)
  const commonName: unknown = certificate.subject?.CN
  return {
    commonName: typeof commonName === 'string' ? commonName : undefined,
    uris: of('URI'),
    dnsNames: of('DNS'),
    emails: of('email'),
    fingerprint256: certificate.fingerprint256,
  }
}

interface AlternativeName {
  readonly type: string
  readonly value: string
}

/**
 * Parses Node's list of subject alternative names: `DNS:a, URI:"b, DNS:c"`. Node writes a value with special characters
 * as a JSON string, so that it cannot pose as further names (CVE-2021-44532). A malformed list yields no names.
 */
function alternativeNames(text: string): readonly AlternativeName[] {
  const names: AlternativeName[] = []
  const entry = /([A-Za-z ]+):("(?:[^"\\]|\\.)*"|[^",]*)(?:, |$)/y
  while (entry.lastIndex < text.length) {
    const match = entry.exec(text)
    if (match === null) return []
    const [, type = '', value = ''] = match
    try {
      names.push({ type, value: value.startsWith('"') ? String(JSON.parse(value)) : value })
    } catch {
      return []
    }
  }
  return names
}
