import { createServer as createHttp2Server, type ServerHttp2Session } from 'node:http2'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import { withTimeout } from '../../platform/base/index.ts'
import { checkExposure, listen, nodeTimers, peerShareOf, SocketAdmission } from '../../platform/host/index.ts'
import type { Endpoint } from '../../rpc/server/index.ts'
import { CONNECTION_WINDOW_BYTES } from '../wire/triple.ts'
import { DrainDelay } from './drain-delay.ts'
import { type Serving, TripleCall } from './triple-call.ts'

/** Time in which a client must send its HTTP/2 settings, in ms. */
const HANDSHAKE_MS = 10_000

export interface TripleEndpointOptions {
  readonly host: string
  readonly port: number
  readonly insecure: boolean
  readonly maxConnections: number
  readonly keepAliveMs: number
  /** Undefined for the default, which depends on the connected consumers. */
  readonly drainDelayMs: number | undefined
  /** Streams that one connection may have open. */
  readonly maxInFlight: number
}

/** Listens for Triple: gRPC over HTTP/2 without TLS. Throws `HOST_EXPOSED` or `HOST_ADDRESS_IN_USE`. */
export async function openTripleEndpoint(
  options: TripleEndpointOptions,
  serving: Serving,
): Promise<Endpoint> {
  const { host, maxConnections, maxInFlight } = options
  checkExposure(host, options)
  const sessions = new Set<ServerHttp2Session>()
  const delay = new DrainDelay(options.drainDelayMs)
  const http2 = createHttp2Server({
    // In MB. It includes responses that the client has not read yet.
    maxSessionMemory: 256,
    settings: { maxConcurrentStreams: maxInFlight, initialWindowSize: 1024 * 1024 },
  })
  http2.on('session', (session) => {
    sessions.add(session)
    delay.connected(session)
    session.setLocalWindowSize(CONNECTION_WINDOW_BYTES)
    const { remoteAddress, remotePort } = session.socket
    const peer = `${remoteAddress}:${remotePort}`
    const handshake = nodeTimers.after(HANDSHAKE_MS, () => session.destroy())
    session.once('remoteSettings', () => handshake.cancel())
    session.setTimeout(options.keepAliveMs, () => session.close())
    session.on('stream', (stream, headers) => new TripleCall(stream, headers, peer, serving).receive())
    // `close` follows, and cancels the calls.
    session.on('error', () => {})
    session.on('close', () => {
      handshake.cancel()
      sessions.delete(session)
    })
  })
  const admission = new SocketAdmission(maxConnections, peerShareOf(maxConnections))
  const server = createServer({ noDelay: true }, (socket: Socket) => {
    if (admission.admit(socket)) http2.emit('connection', socket)
    else socket.destroy()
  })
  await listen(server, options)
  return {
    address: { host, port: (server.address() as AddressInfo).port },
    awaitConsumers: (maxMs) => delay.wait(maxMs),
    async close({ drainTimeoutMs = 10_000, lastAnswers } = {}) {
      delay.close()
      const closed = new Promise((resolve) => server.close(resolve))
      // Sends GOAWAY, and closes each session when its calls have finished.
      const drained = [...sessions].map(
        (session) => new Promise((resolve) => session.once('close', resolve).close()),
      )
      const isDrained = Promise.all(drained).then(() => true)
      if (!(await withTimeout(nodeTimers, drainTimeoutMs, isDrained, () => false))) await lastAnswers
      for (const session of sessions) session.destroy()
      for (const socket of admission.sockets) socket.destroy()
      await closed
    },
  }
}
