import { createServer, request } from 'node:http'
import { Duplex } from 'node:stream'
import { between } from '../../../sim/simulator/index.ts'
import { MemoryBudget } from '../../../src/platform/host/index.ts'
import { rpcError } from '../../../src/rpc/core/index.ts'
import { BodyBudget } from '../../../src/rpc/http/body-budget.ts'
import { readCallHead } from '../../../src/rpc/http/call-head.ts'
import { Exchange } from '../../../src/rpc/http/exchange.ts'
import { answerRefusal } from '../../../src/rpc/http/response.ts'
import { RemoteError } from '../../../src/rpc/index.ts'

const BYTES_MAX = 2 ** 20

/**
 * HTTP-JSON in virtual time: Node's HTTP client and server on sockets in memory, with the endpoint's own request handling.
 * It is a foreign protocol of the RPC client, as Dubbo and Spring Cloud are, so all options of a client apply to it.
 */
export class VirtualHttp {
  /** The client's end of each request in flight. */
  readonly sockets = new Set()
  readonly #world
  readonly #random
  readonly #servers = new Map()

  constructor(world, random) {
    this.#world = world
    this.#random = random
  }

  listen(host, provider) {
    const responseLimits = { outgoing: new MemoryBudget(BYTES_MAX), unrefTimers: this.#world.timers }
    const limits = {
      bodyBytesMax: BYTES_MAX,
      answerBytesMax: BYTES_MAX,
      streamStallMs: 60_000,
      responseLimits,
    }
    const serve = async (incoming, response) => {
      const head = readCallHead(incoming, new URL(`http://${host}${incoming.url}`), undefined, 1_000)
      await new Exchange(incoming, response, limits).run(provider.backend(), head, new BodyBudget(BYTES_MAX))
    }
    const server = createServer((incoming, response) =>
      serve(incoming, response).catch((error) => answerRefusal(response, error, responseLimits)),
    )
    this.#servers.set(host, server)
  }

  encode(_service, _method, args) {
    return Buffer.from(JSON.stringify(args))
  }

  connect({ host }, events) {
    this.#world.timers.after(1, () => events.ready())
    return {
      send: (call, reply) => this.#send(host, call, reply),
      ping: () => this.#world.timers.after(1, () => events.received()),
      close() {},
    }
  }

  #send(host, { method, args, metadata, timeoutMs }, reply) {
    const [client, server] = this.#socketPair()
    this.#servers.get(host).emit('connection', server)
    const headers = { 'content-type': 'application/json', 'timeout-ms': timeoutMs }
    for (const [name, value] of Object.entries(metadata))
      headers[name === 'idempotency-key' ? name : `metadata-${name}`] = value

    const lost = (cause) => reply.lost(rpcError('RPC_CONNECTION_LOST', cause.message))
    const path = `/${method.service}/${method.method}`
    request({ method: 'POST', path, headers, createConnection: () => client })
      .on('error', lost)
      .on('response', (response) =>
        response.toArray().then((body) => deliver(response, body.join(''), reply), lost),
      )
      .end(args)
    return () => client.destroy()
  }

  #socketPair() {
    const delayMs = between(this.#random, 0, 5)
    const later = (action) => this.#world.timers.after(delayMs, action)
    const ends = [0, 1].map(
      (at) =>
        new Duplex({
          read() {},
          write(chunk, _encoding, done) {
            later(() => ends[1 - at].push(chunk))
            done()
          },
          destroy: (_error, done) => {
            this.sockets.delete(ends[at])
            later(() => ends[1 - at].push(null))
            done()
          },
          final(done) {
            this.destroy()
            done()
          },
        }),
    )
    this.sockets.add(ends[0])
    return ends
  }
}

/** A stream becomes the list of its messages, or its error. */
function deliver({ statusCode, headers }, body, reply) {
  const lines = body
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line))
  if (statusCode !== 200) {
    const error = new RemoteError(lines[0])
    if (statusCode === 429 || statusCode === 503) reply.refused(error)
    else reply.failed(error)
  } else if (headers['content-type'] === 'application/json') reply.answered(lines[0])
  else if (lines.at(-1).end)
    reply.answered(
      lines
        .slice(0, -1)
        .map(({ message }) => message)
        .join(),
    )
  else reply.failed(new RemoteError(lines.at(-1).error))
}
