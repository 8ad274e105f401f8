import type { IncomingHttpHeaders, IncomingMessage } from 'node:http'
import {
  IDEMPOTENCY_KEY,
  INHERITED_KEYS,
  METADATA_BYTES_MAX,
  METADATA_ENTRIES_MAX,
  type Metadata,
  rpcError,
  STREAM_TIMEOUT_KEY,
} from '../core/index.ts'
import type { CallHead } from './backend.ts'
import { requestInvalid } from './request-invalid.ts'
import { timeoutOf } from './timeout.ts'

/** Headers that become metadata under their own name. */
const KEPT: readonly string[] = [...INHERITED_KEYS, IDEMPOTENCY_KEY, STREAM_TIMEOUT_KEY]
/** `Metadata-Tenant: a` becomes `tenant: a`. */
const METADATA_PREFIX = 'metadata-'

const NAME_CHARS_MAX = 80

/**
 * Parses the path and headers of a request for `/service/method`. Throws `RPC_REQUEST_INVALID` or
 * `RPC_METADATA_INVALID`.
 */
export function readCallHead(
  request: IncomingMessage,
  url: URL,
  principal: string | undefined,
  timeoutMsDefault: number,
): CallHead {
  const [service, method] = namesOf(url)
  const { headers, socket } = request
  return {
    service,
    method,
    group: chosen(url, headers, 'group') ?? 'default',
    version: chosen(url, headers, 'version') ?? '*',
    metadata: metadataOf(headers),
    timeoutMs: timeoutOf(headers, timeoutMsDefault),
    peer: `${socket.remoteAddress ?? 'unknown'}:${socket.remotePort ?? 0}`,
    principal,
  }
}

function namesOf(url: URL): readonly [service: string, method: string] {
  const [, service, method, rest] = url.pathname.split('/').map(decoded)
  if (!service || !method || rest !== undefined)
    throw requestInvalid(404, `${url.pathname}: call POST /service/method; GET / lists what there is`)
  for (const name of [service, method])
    if (name.length > NAME_CHARS_MAX)
      throw requestInvalid(400, `a name of ${name.length} characters; at most ${NAME_CHARS_MAX}`)
  return [service, method]
}

function decoded(part: string): string {
  try {
    return decodeURIComponent(part)
  } catch {
    throw requestInvalid(400, `${JSON.stringify(part)} in the path is not percent-encoded UTF-8`)
  }
}

/** Reads a selector from the query (`?version=^1`) or a header (`Service-Version: ^1`). */
function chosen(url: URL, headers: IncomingHttpHeaders, name: 'group' | 'version'): string | undefined {
  return url.searchParams.get(name) ?? textOf(headers[`service-${name}`])
}

function metadataOf(headers: IncomingHttpHeaders): Metadata {
  const metadata: Record<string, string> = Object.create(null)
  let bytes = 0
  let entries = 0
  for (const [header, given] of Object.entries(headers)) {
    const name = header.startsWith(METADATA_PREFIX) ? header.slice(METADATA_PREFIX.length) : header
    if (name === header && !KEPT.includes(header)) continue
    const value = textOf(given) ?? ''
    if (name === '' || name === '__proto__' || name in metadata)
      throw rpcError('RPC_METADATA_INVALID', `metadata: a header ${JSON.stringify(header)}`)
    metadata[name] = value
    entries++
    bytes += Buffer.byteLength(name) + Buffer.byteLength(value)
  }
  if (entries > METADATA_ENTRIES_MAX || bytes > METADATA_BYTES_MAX)
    throw rpcError(
      'RPC_METADATA_INVALID',
      `metadata: ${entries} entries of ${bytes} bytes; at most ${METADATA_ENTRIES_MAX} of ${METADATA_BYTES_MAX}`,
    )
  return metadata
}

function textOf(value: string | readonly string[] | undefined): string | undefined {
  return typeof value === 'object' ? value.join(',') : value
}
