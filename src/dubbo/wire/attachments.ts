import type { IncomingHttpHeaders } from 'node:http2'
import { encodeMetadata, type Metadata, rpcError } from '../../rpc/core/index.ts'

/** Maps the lower-case header names to the attachment keys, as percent-encoded JSON. */
const CASE_HEADER = 'tri-header-convert'
/** Headers of HTTP/2, gRPC and Triple themselves. */
const RESERVED =
  /^(?::|grpc-|tri-|content-|(?:te|host|timeout|connection|keep-alive|proxy-connection|transfer-encoding|upgrade|http2-settings|user-agent)$)/
const KEY = /^[\w.-]+$/
/** Printable ASCII without a space at either end. */
const VALUE = /^(?:[!-~](?:[ -~]*[!-~])?)?$/

/** Adds metadata to the headers of a Triple request. Throws `RPC_METADATA_INVALID`. */
export function addAttachments(headers: Record<string, string>, metadata: Metadata): void {
  let cases: Record<string, string> | undefined
  for (const key in metadata) {
    const name = key.toLowerCase()
    const value = metadata[key]!
    if (!KEY.test(key) || RESERVED.test(name) || name.endsWith('-bin') || Object.hasOwn(headers, name))
      throw rpcError(
        'RPC_METADATA_INVALID',
        `Triple cannot send the metadata key ${JSON.stringify(key)}; rename it`,
      )
    if (!VALUE.test(value))
      throw rpcError(
        'RPC_METADATA_INVALID',
        `the metadata ${key} is not printable ASCII, or starts or ends with a space; percent-encode it for Triple`,
      )
    headers[name] = value
    if (name !== key) cases = { ...cases, [name]: key }
  }
  if (cases !== undefined) headers[CASE_HEADER] = encodeURIComponent(JSON.stringify(cases))
}

/** Reads the attachments of a Triple request, without the header `omitted`. Throws `RPC_METADATA_INVALID`. */
export function attachmentsOf(headers: IncomingHttpHeaders, omitted: string | undefined): Metadata {
  const cases = casesOf(headers[CASE_HEADER])
  const metadata: Record<string, string> = Object.create(null)
  for (const [name, value] of Object.entries(headers)) {
    if (RESERVED.test(name) || name === omitted) continue
    const key = cases[name]
    metadata[typeof key === 'string' && key.toLowerCase() === name ? key : name] = String(value)
  }
  // Applies the limits on metadata.
  encodeMetadata(metadata)
  return metadata
}

function casesOf(header: unknown): Readonly<Record<string, unknown>> {
  if (typeof header !== 'string') return {}
  try {
    return JSON.parse(decodeURIComponent(header)) ?? {}
  } catch (cause) {
    throw rpcError('RPC_METADATA_INVALID', `${CASE_HEADER} is not percent-encoded JSON`, { cause })
  }
}
