// The checks of all certificates, keys and secrets that fenbu is given. Node's TLS cannot be left to do them: it takes an
// empty `ca` as a request for its default authorities, and stops at the first broken certificate of a bundle without an
// error. No message of this file contains the material.

import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto'
import { createSecureContext } from 'node:tls'
import { optionError } from '../base/index.ts'
import { hostError } from './errors.ts'

type Part = 'ca' | 'cert' | 'key'

/** The name of each part as the user wrote it, such as `tls.ca` or `--tls-ca ca.crt`. */
export type MaterialNames = Readonly<Record<Part, string>>

/** The options that are passed to Node's TLS. @internal Node's types stay out of the published declarations. */
export type TlsMaterial = { readonly [part in Part]?: Buffer }

const SERVER_SECRET_CHARS_MIN = 16
const LABEL = '(?:TRUSTED |X509 )?CERTIFICATE'
const AFTER_CERTIFICATE = new RegExp(`(?<=^-----END ${LABEL}-----.*\\r*\\n)`, 'm')
/** Also matches an indented line, which OpenSSL would skip together with its certificate. */
const CERTIFICATE_LINE = new RegExp(`^[ \\t]*(?:\\xef\\xbb\\xbf)?-----(?:BEGIN|END) ${LABEL}-----`, 'm')
/** A certificate whose Base64 text is followed by something other than its END line. */
const WITHOUT_END = new RegExp(
  `^(?:\\xef\\xbb\\xbf)?-----BEGIN ${LABEL}-----(?![\\w+/=\\s]*\\n-----END ${LABEL}-----(?!.*-----BEGIN))`,
  'm',
)

/** Checks the given parts, and that the key belongs to the certificate. Throws `HOST_TLS_INVALID`. @internal */
export function checkKeyMaterial(
  given: { readonly [part in Part]?: unknown },
  names: MaterialNames,
): TlsMaterial {
  const [ca, cert, key] = (['ca', 'cert', 'key'] as const).map((part) =>
    given[part] === undefined ? undefined : bytesOf(names[part], given[part]),
  )
  if (ca) parseCertificates(names.ca, ca)
  const own = cert && parseCertificates(names.cert, cert)[0]
  const privateKey = key && parsePrivateKey(names.key, key)

  if (own && privateKey) {
    if (!own.checkPrivateKey(privateKey)) throw unusable(names.key, `it is not the key of ${names.cert}`)
    try {
      // OpenSSL has rules of its own, such as a minimum key size.
      createSecureContext({ cert, key })
    } catch (cause) {
      throw unusable(names.cert, String(cause), cause)
    }
  }
  return { ...(ca && { ca }), ...(cert && { cert }), ...(key && { key }) }
}

/** Parses one or more certificates. Keys, comments and other text may stand between them. Throws `HOST_TLS_INVALID`. @internal */
export function parseCertificates(name: string, pem: unknown): readonly X509Certificate[] {
  const text = bytesOf(name, pem).toString('latin1')

  // Each piece keeps the text before its certificate, so OpenSSL reads it exactly as it will read the whole file.
  const pieces = text.split(AFTER_CERTIFICATE)
  const certificates = pieces
    .filter((piece) => CERTIFICATE_LINE.test(piece))
    .map((piece, at) => {
      try {
        // If an END line or its line break is missing, OpenSSL can read one certificate and lose the next.
        if (WITHOUT_END.test(piece)) throw new Error('the END line is missing')
        return new X509Certificate(Buffer.from(piece, 'latin1'))
      } catch (cause) {
        throw unusable(name, `certificate ${at + 1} is truncated or damaged`, cause)
      }
    })

  // The file ends within a BEGIN line.
  if (/\n-----BEGIN[A-Z\d ]*-{0,4}\s*$/.test(text))
    throw unusable(name, `certificate ${certificates.length + 1} is truncated or damaged`)
  if (certificates.length > 0) return certificates
  throw unusable(name, 'it contains no PEM certificate; its text needs a line -----BEGIN CERTIFICATE-----')
}

/** Checks the secret of a cluster, or that of a standalone server's administration. Throws `OPTION_INVALID`. */
export function checkServerSecret(name: string, secret: unknown): void {
  const problem = secretProblem(secret, SERVER_SECRET_CHARS_MIN, 'characters')
  if (problem !== undefined)
    throw optionError('OPTION_INVALID', `${name} ${problem}; generate a secret with: openssl rand -hex 32`)
}

/** Describes why a secret or token cannot be used, as in `is empty`. Undefined if it can. */
export function secretProblem(
  secret: unknown,
  lengthMin: number,
  unit: 'bytes' | 'characters',
): string | undefined {
  const isBytes = unit === 'bytes' && secret instanceof Uint8Array
  if (typeof secret !== 'string' && !isBytes) return secret === undefined ? 'is undefined' : 'is not a string'

  const bytes = Buffer.from(secret as string | Uint8Array)
  if (bytes.length === 0) return 'is empty'
  if (bytes.toString().trim() === '') return 'contains only white space'
  const length = unit === 'bytes' ? bytes.length : (secret as string).length
  return length < lengthMin ? `has fewer than ${lengthMin} ${unit}` : undefined
}

/** Joins a list, which Node's TLS accepts for `ca`, into one bundle. */
function bytesOf(name: string, value: unknown): Buffer {
  const isList = Array.isArray(value) && typeof value[0] !== 'number'
  const bytes = isList
    ? Buffer.concat(value.flatMap((item, at) => [bytesOf(`${name}[${at}]`, item), Buffer.from('\n')]))
    : toBuffer(name, value)
  if (bytes.toString().trim() === '') throw unusable(name, 'it is empty')
  return bytes
}

function toBuffer(name: string, value: unknown): Buffer {
  try {
    return Buffer.from(value as Uint8Array)
  } catch {
    throw unusable(name, 'it is neither a string nor bytes')
  }
}

function parsePrivateKey(name: string, pem: Buffer): KeyObject {
  try {
    return createPrivateKey(pem)
  } catch (cause) {
    const problem = 'it contains no PEM private key, or a damaged or encrypted one'
    throw unusable(name, `${problem}; convert or decrypt a key with: openssl pkey -in FILE`, cause)
  }
}

function unusable(name: string, problem: string, cause?: unknown): Error {
  return hostError(
    'HOST_TLS_INVALID',
    `${name} cannot be used: ${problem}`,
    cause === undefined ? {} : { cause },
  )
}
