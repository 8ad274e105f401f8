import { X509Certificate } from 'node:crypto'
import { Duplex, PassThrough } from 'node:stream'
import { checkServerIdentity, connect, createSecureContext, TLSSocket } from 'node:tls'
import {
  clientTlsMaterial,
  parseAddress,
  readCertificate,
  type TlsOptions,
} from '../../platform/host/index.ts'
import type { ResolvedClusterOptions } from './cluster-options.ts'

/**
 * Describes why the other members will refuse a reloaded certificate. Open connections stay, so nothing else would show that
 * before the next restart or network fault. This member's own authorities stand in for those of the others.
 */
export async function memberCertificateProblems(
  tls: TlsOptions,
  previous: TlsOptions,
  { address, certificateName }: Pick<ResolvedClusterOptions, 'address' | 'certificateName'>,
): Promise<readonly string[]> {
  const certificate = certificateOf(tls)
  const problems: string[] = []

  const host = tls.serverName ?? parseAddress(address).host
  if (checkServerIdentity(host, certificate.toLegacyObject()) !== undefined)
    problems.push(`its certificate lacks ${host}, by which they reach it; issue one with that subjectAltName`)
  if (certificateName !== undefined && !hasName(certificate, certificateName))
    problems.push(
      `its certificate lacks the name ${certificateName} of cluster.certificateName (--cluster-certificate-name); issue one with that name`,
    )

  const failure = await chainFailure(tls, tls)
  const isNew = !certificate.raw.equals(certificateOf(previous).raw)
  if (failure !== undefined)
    problems.push(
      `its certificate is not from a trusted authority (${failure}); add the authority to tls.ca (--tls-ca) of every member, or the intermediate certificates to tls.cert (--tls-cert)`,
    )
  else if (isNew && (await chainFailure(tls, previous)) !== undefined)
    problems.push(
      'its certificate is from an authority that it did not trust before this reload; make sure that tls.ca (--tls-ca) of every member has that authority',
    )

  return problems.map(
    (problem) => `the other members may refuse new connections with this member: ${problem}`,
  )
}

function certificateOf(tls: TlsOptions): X509Certificate {
  return new X509Certificate(clientTlsMaterial(tls).cert!)
}

/** True if the common name, a DNS name or a URI is `name`. */
function hasName(certificate: X509Certificate, name: string): boolean {
  const { commonName, dnsNames, uris } = readCertificate(certificate.toLegacyObject())
  return [commonName, ...dnsNames, ...uris].includes(name)
}

/**
 * OpenSSL's reason for refusing the chain of `presenting` with the authorities of `trusting`. Node verifies a chain only in a
 * handshake, so this runs one in memory.
 */
function chainFailure(presenting: TlsOptions, trusting: TlsOptions): Promise<string | undefined> {
  const toServer = new PassThrough()
  const toClient = new PassThrough()
  const server = new TLSSocket(Duplex.from({ readable: toServer, writable: toClient }), {
    isServer: true,
    secureContext: createSecureContext(clientTlsMaterial(presenting)),
  })
  const client = connect({
    socket: Duplex.from({ readable: toClient, writable: toServer }),
    ca: clientTlsMaterial(trusting).ca,
    checkServerIdentity: () => undefined,
  })

  return new Promise((resolve) => {
    const end = (error?: NodeJS.ErrnoException): void => {
      // A wrong purpose has a warning of its own.
      resolve(error?.code === 'INVALID_PURPOSE' ? undefined : error?.message)
      client.destroy()
      server.destroy()
    }
    server.on('error', end)
    client.on('error', end).on('secureConnect', end)
  })
}
