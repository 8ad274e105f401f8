import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import http, { type IncomingMessage, type ServerResponse } from 'node:http'
import https from 'node:https'
import { connect } from 'node:net'
import { describe, expect, it } from 'vitest'
import { HttpListener } from '../../../src/platform/host/index.ts'

const pem = (name: string): string => readFileSync(new URL(`certificates/${name}`, import.meta.url), 'utf8')

/** More than the socket buffers of the kernel hold. */
const BODY = Buffer.alloc(24 * 2 ** 20)

describe.each([
  { scheme: 'http', client: http, options: {} },
  { scheme: 'https', client: https, options: { tls: { cert: pem('server.crt'), key: pem('server.key') } } },
])('a closing $scheme listener', ({ scheme, client, options }) => {
  it.each(['before', 'during'])('sends all of a response that ended %s the drain', async (when) => {
    let sending!: ServerResponse
    const listener = await HttpListener.open(
      { host: '127.0.0.1', port: 0, keepAliveMs: 600_000, ...options },
      (_request, response) => {
        sending = response.writeHead(200, { 'content-length': BODY.length })
        response.flushHeaders()
      },
    )
    // Connected first, so that the listener has accepted it when it answers the request.
    const unused = connect(listener.address.port, '127.0.0.1').resume()
    await once(unused, 'connect')
    const agent = new client.Agent({ keepAlive: true, ca: pem('ca.crt') })
    const request = client.get(`${scheme}://127.0.0.1:${listener.address.port}/`, { agent })
    const [response] = (await once(request, 'response')) as [IncomingMessage]
    if (when === 'before') sending.end(BODY)
    const closed = listener.close({ drainTimeoutMs: 600_000 })
    if (when === 'during') sending.end(BODY)
    // The listener closes it in its first search for idle connections.
    if (!unused.closed) await once(unused, 'close')
    let bytes = 0
    for await (const piece of response) bytes += piece.length
    expect(bytes).toBe(BODY.length)
    await closed
  })
})
