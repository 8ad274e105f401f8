import type { X509Certificate } from 'node:crypto'
import { booleanOption, checkKnownOptions, invalidOption, optionError } from '../base/index.ts'
import { hostError } from './errors.ts'
import { checkKeyMaterial, type MaterialNames, parseCertificates, type TlsMaterial } from './key-material.ts'

/** Keys and certificates, PEM. One that is empty or unusable is refused with `HOST_TLS_INVALID`. */
export interface TlsOptions {
  /** Own certificate chain. */
  readonly cert?: string | Uint8Array
  /** Private key of `cert`, not encrypted. */
  readonly key?: string | Uint8Array
  /** Authorities that peers are checked against; by default those of the system (clients) or none (servers). */
  readonly ca?: string | Uint8Array
  /** Servers: refuse clients without a certificate of `ca`. Default false. */
  readonly requireClientCertificate?: boolean
  /** Clients: the name that the server's certificate must carry; by default the host. */
  readonly serverName?: string
}

/** The PEM files that a running server or client can replace. An omitted one stays. */
export type Certificates = Pick<TlsOptions, 'cert' | 'key' | 'ca'>

const NAMES: readonly (keyof TlsOptions)[] = ['cert', 'key', 'ca', 'requireClientCertificate', 'serverName']
const RELOAD = 'reloadTls'
/** Time by which the issuer's clock may be ahead, in ms. */
const CLOCK_SKEW_MS = 60_000
/** Object identifiers of the extended key usage (RFC 5280 §4.2.1.12). */
const PURPOSES = { serverAuth: '1.3.6.1.5.5.7.3.1', clientAuth: '1.3.6.1.5.5.7.3.2' } as const

// In the functions below, `where` is the name of the option in the user's program, such as `provide.tls`.

/** Checks the options of a server. Throws OPTION_* and HOST_TLS_INVALID. @internal */
export function serverTlsMaterial(tls: TlsOptions, where = 'tls'): TlsMaterial {
  checkShape(tls, where)
  if (tls.cert === undefined || tls.key === undefined)
    throw invalidOption(where, tls.cert === undefined ? 'cert' : 'key', undefined, 'PEM; a server needs both')
  const isMutual = booleanOption(where, 'requireClientCertificate', tls.requireClientCertificate, false)
  // Without `ca` Node would take the public authorities, and anyone can have a certificate of those.
  if (isMutual && tls.ca === undefined)
    throw invalidOption(where, 'ca', undefined, 'PEM of the authority that signs client certificates')
  return checkKeyMaterial(tls, materialNames(`${where}.`))
}

/** Checks the options of a client. Throws OPTION_* and HOST_TLS_INVALID. @internal */
export function clientTlsMaterial(tls: TlsOptions, where = 'tls'): TlsMaterial {
  checkShape(tls, where)
  if ((tls.cert === undefined) !== (tls.key === undefined))
    throw invalidOption(
      where,
      tls.cert === undefined ? 'cert' : 'key',
      undefined,
      'PEM; cert and key go together',
    )
  return checkKeyMaterial(tls, materialNames(`${where}.`))
}

/** Checks the options of a server before it opens anything. Throws OPTION_* and HOST_TLS_INVALID. */
export function checkServerTls(tls: TlsOptions, where?: string): void {
  serverTlsMaterial(tls, where)
}

/** Checks the options of a client before its first connection. Throws OPTION_* and HOST_TLS_INVALID. */
export function checkClientTls(tls: TlsOptions, where?: string): void {
  clientTlsMaterial(tls, where)
}

/**
 * Returns the TLS options with new certificates. `prefix` is their place in the user's argument, such as `http.`.
 * Throws `OPTION_…` and `HOST_TLS_INVALID`.
 */
export function renewedTls(
  current: TlsOptions | undefined,
  certificates: Certificates,
  prefix = '',
): TlsOptions {
  checkKnownOptions(RELOAD, certificates, ['cert', 'key', 'ca'])
  if (!current) throw invalidOption(RELOAD, 'tls', undefined, 'a server or client that was started with tls')
  if (certificates.ca !== undefined && current.ca === undefined)
    throw invalidOption(RELOAD, 'ca', '(not shown)', 'none, because tls was started without one')

  const names = materialNames(`${RELOAD}: ${prefix}`)
  const { cert = current.cert, key = current.key, ca = current.ca } = certificates
  // A client that had no certificate needs both parts of its first one.
  const pair = cert === undefined && key === undefined ? {} : { cert: cert ?? '', key: key ?? '' }
  const renewed = { ...current, ...pair, ...(ca !== undefined && { ca }) }
  checkKeyMaterial(renewed, names)
  checkValidity(certificates, names)
  return renewed
}

/** Refuses a certificate that is not valid now, and a bundle without a valid authority. Throws `HOST_TLS_INVALID`. */
export function checkValidity({ cert, ca }: Certificates, names: MaterialNames): void {
  const problem =
    (cert === undefined ? undefined : validityProblem(cert, names.cert)) ??
    (ca === undefined ? undefined : problemOf(names.ca, parseCertificates(names.ca, ca)))
  if (problem !== undefined) throw hostError('HOST_TLS_INVALID', problem)
}

/** Describes why peers will refuse this certificate chain now. Undefined if it is within its validity period. */
export function validityProblem(cert: string | Uint8Array, name = 'cert'): string | undefined {
  return problemOf(name, parseCertificates(name, cert).slice(0, 1))
}

/** Describes why peers will refuse this certificate in the role of a server or a client. Undefined if it allows the role. */
export function purposeProblem(
  cert: string | Uint8Array,
  purpose: keyof typeof PURPOSES,
): string | undefined {
  // Despite its name, this is the extended key usage. A certificate without that extension allows every purpose.
  const allowed: readonly string[] | undefined = parseCertificates('cert', cert)[0]!.keyUsage
  if (allowed === undefined || allowed.includes(PURPOSES[purpose])) return undefined
  return `certificate lacks ${purpose} in its extended key usage`
}

/** Undefined if one of the certificates is valid now. */
function problemOf(name: string, certificates: readonly X509Certificate[]): string | undefined {
  const nowMs = Date.now()
  const isValid = ({ validFrom, validTo }: X509Certificate): boolean =>
    Date.parse(validFrom) <= nowMs + CLOCK_SKEW_MS && nowMs < Date.parse(validTo)
  if (certificates.some(isValid)) return undefined
  const { validFrom, validTo } = certificates[0]!
  return `${name} is valid only from ${validFrom} to ${validTo}`
}

export function materialNames(prefix: string): MaterialNames {
  return { ca: `${prefix}ca`, cert: `${prefix}cert`, key: `${prefix}key` }
}

function checkShape(tls: TlsOptions, where: string): void {
  // The value is not shown, because a string here may be a private key.
  if (typeof tls !== 'object' || tls === null || Array.isArray(tls) || tls instanceof Uint8Array)
    throw optionError('OPTION_INVALID', `${where} is not an object of TLS options, such as { ca, cert, key }`)
  checkKnownOptions(where, tls, NAMES)
}

/** The options for an address that `name` has resolved to. A `serverName` that is already set takes precedence. */
export function withServerName(tls: TlsOptions, name: string | undefined): TlsOptions {
  return name === undefined ? tls : { ...tls, serverName: tls.serverName ?? name }
}
