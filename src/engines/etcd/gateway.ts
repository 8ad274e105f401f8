import { type IncomingMessage, Agent as PlainAgent, request as requestPlainly } from 'node:http'
import { request as requestOverTls, Agent as TlsAgent } from 'node:https'
import { checkClientTls, type TlsOptions } from '../../host/index.ts'

/** HTTP client for etcd's gRPC JSON gateway, with keep-alive connections and optional TLS. */
export class EtcdGateway {
  readonly #scheme: 'http' | 'https'
  readonly #agent: PlainAgent

  constructor(tls: TlsOptions | undefined) {
    if (tls !== undefined) checkClientTls(tls)
    this.#scheme = tls === undefined ? 'http' : 'https'
    this.#agent =
      tls === undefined ? new PlainAgent(KEEP_ALIVE) : new TlsAgent({ ...KEEP_ALIVE, ...materialOf(tls) })
  }

  /** Resolves when the response headers have arrived. `token` is etcd's auth token. */
  post(
    host: string,
    path: string,
    body: object,
    token: string | undefined,
    signal: AbortSignal,
  ): Promise<IncomingMessage> {
    const url = new URL(`${this.#scheme}://${host}/v3/${path}`)
    const send = this.#scheme === 'http' ? requestPlainly : requestOverTls
    const headers = {
      'content-type': 'application/json',
      ...(token && { authorization: token }),
      // Without it, a member that is cut off from its cluster keeps a watch open and reports nothing.
      ...(path === 'watch' && { 'grpc-metadata-hasleader': 'true' }),
    }
    return new Promise((resolve, reject) => {
      send(url, { method: 'POST', agent: this.#agent, headers, signal }, resolve)
        .once('error', reject)
        .end(JSON.stringify(body))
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

const KEEP_ALIVE = { keepAlive: true } as const

/** Reads a response body as one JSON document. */
export async function readJson(answer: IncomingMessage): Promise<unknown> {
  let text = ''
  for await (const chunk of answer.setEncoding('utf8')) text += chunk
  return JSON.parse(text)
}

function materialOf({ ca, cert, key, serverName }: TlsOptions): object {
  const pem = (value: string | Uint8Array): string | Buffer =>
    typeof value === 'string' ? value : Buffer.from(value)
  return {
    ...(ca !== undefined && { ca: pem(ca) }),
    ...(cert !== undefined && { cert: pem(cert) }),
    ...(key !== undefined && { key: pem(key) }),
    ...(serverName !== undefined && { servername: serverName }),
  }
}
