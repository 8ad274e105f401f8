import { createPrivateKey, X509Certificate } from 'node:crypto'
import { createSecureContext } from 'node:tls'
import { checkKnownOptions, invalidOption } from '../base/index.ts'
import { hostError } from './errors.ts'
import type { TlsOptions } from './tls.ts'

/** The PEM files that a running server or client can replace. An omitted one stays. */
export type Certificates = Pick<TlsOptions, 'cert' | 'key' | 'ca'>

const WHERE = 'reloadTls'
/** Time by which the issuer's clock may be ahead, in ms. */
const CLOCK_SKEW_MS = 60_000

/**
 * Returns the TLS options with new certificates. It parses each of them, because Node's TLS accepts an expired
 * certificate, and an empty or truncated file, as one is while it is being replaced. Throws `OPTION_…` and `HOST_TLS_INVALID`.
 */
export function renewedTls(current: TlsOptions | undefined, certificates: Certificates): TlsOptions {
  checkKnownOptions(WHERE, certificates, ['cert', 'key', 'ca'])
  if (current === undefined)
    throw invalidOption(WHERE, 'tls', undefined, 'a server or client that was started with tls')
  if (certificates.ca !== undefined && current.ca === undefined)
    throw invalidOption(WHERE, 'ca', '(not shown)', 'none, because tls was started without one')
  const { cert = current.cert, key = current.key, ca = current.ca } = certificates
  try {
    if (cert !== undefined || key !== undefined) checkPair(cert ?? '', key ?? '')
    const problem =
      (certificates.cert === undefined ? undefined : validityProblem(certificates.cert)) ??
      (certificates.ca === undefined ? undefined : problemOf('ca', parseAll(certificates.ca)))
    if (problem !== undefined) throw new Error(problem)
  } catch (cause) {
    throw hostError('HOST_TLS_INVALID', `${WHERE}: cert, key or ca cannot be used: ${String(cause)}`, {
      cause,
    })
  }
  return { ...current, ...(cert && key && { cert, key }), ...(ca && { ca }) }
}

/** Describes why peers will refuse this certificate chain now. Undefined if it is within its validity period. */
export function validityProblem(cert: string | Uint8Array): string | undefined {
  return problemOf('cert', parseAll(cert).slice(0, 1))
}

function checkPair(cert: string | Uint8Array, key: string | Uint8Array): void {
  if (!new X509Certificate(cert).checkPrivateKey(createPrivateKey(Buffer.from(key))))
    throw new Error('the key does not belong to the certificate')
  createSecureContext({ cert: Buffer.from(cert), key: Buffer.from(key) })
}

/** Undefined if one of the certificates is valid now. */
function problemOf(name: string, certificates: readonly X509Certificate[]): string | undefined {
  const nowMs = Date.now()
  const isValid = ({ validFrom, validTo }: X509Certificate): boolean =>
    Date.parse(validFrom) <= nowMs + CLOCK_SKEW_MS && nowMs < Date.parse(validTo)
  if (certificates.some(isValid)) return undefined
  const [first] = certificates
  return first
    ? `${name} is valid only from ${first.validFrom} to ${first.validTo}`
    : `${name} has no PEM certificate`
}

function parseAll(pem: string | Uint8Array): readonly X509Certificate[] {
  return Buffer.from(pem)
    .toString('latin1')
    .split(/(?=-----BEGIN )/)
    .filter((block) => /^-----BEGIN (?:TRUSTED |X509 )?CERTIFICATE/.test(block))
    .map((block) => new X509Certificate(block))
}
