import { type IncomingMessage, Agent as PlainAgent, request as requestPlainly } from 'node:http'
import { request as requestOverTls, Agent as TlsAgent } from 'node:https'
import type { TlsOptions } from '../host/index.ts'
import { nodeTlsOptions } from './tls.ts'

export interface HttpRequest {
  readonly method: 'GET' | 'POST' | 'PUT' | 'DELETE'
  /** `host:port`. */
  readonly host: string
  /** With its query, percent-encoded. */
  readonly path: string
  readonly headers: Readonly<Record<string, string>>
  /** Sent as a form if it is a `URLSearchParams`, and otherwise as JSON. */
  readonly body: object | undefined
  readonly signal: AbortSignal
}

/**
 * If a request is aborted after its whole response has arrived, Node removes its own listener from the socket before the
 * socket emits the abort as an error. Without another listener, that error would end the process.
 */
const ignore = (): void => {}

/** HTTP client of etcd's JSON gateway and the APIs of Consul, Eureka and Nacos, with keep-alive connections and optional TLS. */
export class HttpClient {
  readonly #scheme: 'http' | 'https'
  readonly #agent: PlainAgent

  /** Requests beyond `maxSockets` for one host wait for a free connection. */
  constructor(tls: TlsOptions | undefined, maxSockets: number = Number.POSITIVE_INFINITY) {
    const options = { keepAlive: true, maxSockets }
    this.#scheme = tls === undefined ? 'http' : 'https'
    this.#agent =
      tls === undefined ? new PlainAgent(options) : new TlsAgent({ ...options, ...nodeTlsOptions(tls) })
  }

  /** Resolves when the response headers have arrived. */
  send({ method, host, path, headers, body, signal }: HttpRequest): Promise<IncomingMessage> {
    const url = new URL(`${this.#scheme}://${host}${path}`)
    const send = this.#scheme === 'http' ? requestPlainly : requestOverTls
    const isForm = body instanceof URLSearchParams
    const type = isForm ? 'application/x-www-form-urlencoded' : 'application/json'
    const all = { ...(body && { 'content-type': type }), ...headers }
    return new Promise((resolve, reject) => {
      send(url, { method, agent: this.#agent, headers: all, signal }, resolve)
        .on('socket', (socket) => socket.off('error', ignore).on('error', ignore))
        .on('error', reject)
        .end(isForm ? String(body) : body && JSON.stringify(body))
    })
  }

  /** Closes the connections that wait for reuse: after one has timed out, the others are likely to be dead, too. */
  closeIdle(): void {
    for (const socket of Object.values(this.#agent.freeSockets).flat()) socket?.destroy()
  }

  close(): void {
    this.#agent.destroy()
  }
}

export async function readText(answer: IncomingMessage): Promise<string> {
  let text = ''
  for await (const chunk of answer.setEncoding('utf8')) text += chunk
  return text
}

/** Reads a response body as one JSON document. */
export async function readJson(answer: IncomingMessage): Promise<unknown> {
  return JSON.parse(await readText(answer))
}
