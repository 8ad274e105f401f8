import type { IncomingMessage, ServerResponse } from 'node:http'
import type { ByteStream } from '../../platform/base/index.ts'
import { decodeText } from '../../platform/config/shared.ts'
import {
  type Address,
  formatAddress,
  HttpListener,
  httpSocketServer,
  isLoopback,
  type ListenerCloseOptions,
  parseAddress,
  type TlsOptions,
} from '../../platform/host/index.ts'
import { BODY_BYTES_MAX, bodyLimit } from './body-limit.ts'
import { type ManagementResponse, refused } from './call.ts'
import type { ManagementRequest } from './management-request.ts'

/** Limit on all bodies that are being received. */
const RECEIVING_BYTES_MAX = 4 * BODY_BYTES_MAX
/** The statuses that a client without credentials can get. It must not keep its connection. */
const CLOSING_STATUSES = [401, 403, 503]

const PROXY_HEADERS = ['forwarded', 'x-forwarded-for', 'x-real-ip']

export interface ManagementServerOptions {
  readonly host: string
  /** 0 chooses a free port. */
  readonly port: number
  /** Used only on a `host` beyond loopback. */
  readonly tls: TlsOptions | undefined
  /** Has the serving broker answer. If it rejects, the status is 503. */
  readonly answer: (request: ManagementRequest) => Promise<ManagementResponse>
}

/** The HTTP listener of the management API. It keeps out requests that a foreign web page makes through a user's browser. */
export class ManagementServer {
  readonly #listener: HttpListener

  private constructor(listener: HttpListener) {
    this.#listener = listener
  }

  /** Throws OPTION_*, HOST_ADDRESS_IN_USE and HOST_LISTEN_FAILED. */
  static async open(options: ManagementServerOptions): Promise<ManagementServer> {
    const { host, port, tls } = options
    const listening = { host, port, authenticated: true, ...(tls && !isLoopback(host) && { tls }) }
    const listener = await HttpListener.open({ ...listening, hasReserve: true }, handlerOf(options))
    return new ManagementServer(listener)
  }

  get address(): Address {
    return this.#listener.address
  }

  /** Uses these certificates for new connections, if the listener has TLS. */
  setTls(tls: TlsOptions): void {
    this.#listener.setTls(tls)
  }

  close(options?: ListenerCloseOptions): Promise<void> {
    return this.#listener.close(options)
  }
}

type Answering = Pick<ManagementServerOptions, 'host' | 'answer'>

/** Returns a function that serves the API, with the same checks, on a socket of the server's main port. */
export function managementSocketServer(options: Answering): (socket: ByteStream) => void {
  return httpSocketServer(handlerOf(options))
}

function handlerOf(options: Answering): (request: IncomingMessage, response: ServerResponse) => void {
  const receiving = { bytes: 0 }
  return (request, response) => {
    void respond(options, request, receiving)
      .catch((error: Error) => refused(503, 'service_unavailable', error.message))
      .then((reply) => send(request, response, reply))
  }
}

async function respond(
  options: Answering,
  request: IncomingMessage,
  receiving: { bytes: number },
): Promise<ManagementResponse> {
  const { method = 'GET', url = '', headers, socket } = request
  // With DNS rebinding, the host name of a foreign page resolves to this machine.
  if (!isLocalName(headers.host) && isLoopback(options.host))
    return refused(403, 'forbidden', 'use the host name localhost, or a loopback address')
  if (isCrossOrigin(request))
    return refused(403, 'forbidden', 'a page of another origin may not use the management API')
  const head = {
    authorization: headers.authorization ?? '',
    client: formatAddress({ host: socket.remoteAddress ?? '', port: socket.remotePort ?? 0 }),
    // The peer's address is no proof: a sidecar or reverse proxy connects from loopback for remote clients.
    isLoopback: isLoopback(options.host) && !PROXY_HEADERS.some((name) => name in headers),
  }
  if (head.authorization === '') return refused(401, 'not_authorised', 'Login failed')
  if (!hasBody(request)) return await options.answer({ ...head, method, url, body: '' })
  // The credentials are checked before the body is read.
  const login = await options.answer({ ...head, method: 'GET', url: '/api/whoami', body: '' })
  if (login.status !== 200) return login
  const body = await readBody(request, receiving)
  return typeof body === 'string' ? await options.answer({ ...head, method, url, body }) : body
}

function hasBody({ headers }: IncomingMessage): boolean {
  return 'transfer-encoding' in headers || Number(headers['content-length']) > 0
}

/** Resolves with the body, or with its refusal as soon as it exceeds a limit. */
async function readBody(
  request: IncomingMessage,
  receiving: { bytes: number },
): Promise<string | ManagementResponse> {
  const limit = bodyLimit('request')
  const tooLarge = refused(413, 'payload_too_large', `the body exceeds ${limit.text}`)
  const notJson = refused(400, 'bad_request', 'the body is not valid JSON in UTF-8')
  if (Number(request.headers['content-length']) > limit.bytes) return tooLarge
  const parts: Buffer[] = []
  let bytes = 0
  try {
    for await (const part of request.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>) {
      bytes += part.length
      receiving.bytes += part.length
      if (bytes > limit.bytes) return tooLarge
      if (receiving.bytes > RECEIVING_BYTES_MAX)
        return refused(503, 'service_unavailable', 'too many large requests at once; retry later')
      if (part.some(isControlCharacter)) return notJson
      parts.push(part)
    }
  } finally {
    receiving.bytes -= bytes
  }

  try {
    return decodeText(Buffer.concat(parts))
  } catch {
    return notJson
  }
}

/** No JSON text has one, and each would take six bytes on the way to a cluster's leader. */
function isControlCharacter(byte: number): boolean {
  return byte < 0x20 && byte !== 0x09 && byte !== 0x0a && byte !== 0x0d
}

function send(request: IncomingMessage, response: ServerResponse, reply: ManagementResponse): void {
  const { status, body, location } = reply
  response.writeHead(status, {
    ...(body !== '' && { 'content-type': 'application/json', 'content-length': Buffer.byteLength(body) }),
    'cache-control': 'no-store',
    'x-content-type-options': 'nosniff',
    ...(location !== undefined && { location }),
    ...(status === 401 && { 'www-authenticate': 'Basic realm="fenbu"' }),
    ...(CLOSING_STATUSES.includes(status) && { connection: 'close' }),
  })
  if (!hasBody(request) || request.readableEnded) {
    response.end(body)
    return
  }
  // The rest of the request is discarded, within the listener's timeout: closing a socket with unread input resets it,
  // and the client would lose the response.
  response.write(body)
  request.once('end', () => response.end()).resume()
}

function isCrossOrigin({ headers: { origin, host, 'sec-fetch-site': site } }: IncomingMessage): boolean {
  if (site === 'cross-site' || site === 'same-site') return true
  return origin !== undefined && !(URL.canParse(origin) && new URL(origin).host === host)
}

function isLocalName(host: string | undefined): boolean {
  try {
    return host !== undefined && isLoopback(parseAddress(host, 80).host)
  } catch {
    return false
  }
}
