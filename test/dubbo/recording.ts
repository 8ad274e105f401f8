// Servers that record the exchanges with a real peer, or replay them. A request is replayed only if its bytes are those
// that were recorded, so a recording checks the encoder as well as the decoder.
import { once } from 'node:events'
import { connect, createServer as createHttp2Server } from 'node:http2'
import { connect as connectTcp, createServer } from 'node:net'
import { buffer } from 'node:stream/consumers'
import { openCoordinationEngine } from '../../src/coordination/shared.ts'
import { ClassicFrames } from '../../src/dubbo/wire/classic.ts'

export const recordingOf = (version) => new URL(`./dubbo-${version}.json`, import.meta.url)

const withoutHost = ({ ':authority': _, date: __, ...headers }) => Object.fromEntries(Object.entries(headers))

/** Sends one request to a Triple server on loopback. */
export async function exchange(port, headers, body) {
  const session = connect(`http://127.0.0.1:${port}`)
  try {
    const stream = session.request(headers).end(Buffer.from(body, 'base64'))
    let trailers: object | undefined
    stream.on('trailers', (received) => {
      trailers = withoutHost(received)
    })
    const [[head], bytes] = await Promise.all([once(stream, 'response'), buffer(stream)])
    return { head: withoutHost(head), body: bytes.toString('base64'), trailers }
  } finally {
    session.destroy()
  }
}

/** Records into `exchanges` if there is an upstream port. */
export function tripleTape(exchanges, upstream?) {
  const keyOf = ({ headers, body }) =>
    [':path', 'tri-service-group', 'tri-service-version', 'tenantid'].map((name) => headers[name]).join() +
    body
  const server = createHttp2Server().on('stream', async (stream, received) => {
    stream.on('error', () => {})
    const chunks = []
    await once(
      stream.on('data', (chunk) => chunks.push(chunk)),
      'end',
    )
    const request = { headers: withoutHost(received), body: Buffer.concat(chunks).toString('base64') }
    let found = exchanges.find((one) => keyOf(one.request) === keyOf(request))
    if (found === undefined && upstream !== undefined) {
      found = { request, response: await exchange(upstream, request.headers, request.body) }
      exchanges.push(found)
    }
    const { head, body, trailers } = found?.response ?? { head: { ':status': 404 }, body: '' }
    if (trailers === undefined) return stream.respond(head, { endStream: true })
    stream.respond(head, { waitForTrailers: true })
    stream.on('wantTrailers', () => stream.sendTrailers(trailers)).end(Buffer.from(body, 'base64'))
  })
  return listening(server)
}

export function classicBytes({ flags, status, body }, id) {
  const header = Buffer.from([0xda, 0xbb, flags, status, ...new Uint8Array(12)])
  header.writeBigUInt64BE(id, 4)
  header.writeUInt32BE(body.length, 12)
  return Buffer.concat([header, body])
}

/** Requests come one at a time. */
export function classicTape(exchanges, upstream?) {
  async function* framesOf(socket) {
    const frames = new ClassicFrames(1 << 20)
    for await (const chunk of socket) yield* frames.push(chunk)
  }
  const ask = async (request) => {
    const socket = connectTcp(upstream, '127.0.0.1')
    socket.write(classicBytes(request, 1n))
    for await (const { flags, status, body } of framesOf(socket))
      return { flags, status, body: Buffer.from(body).toString('base64') }
  }
  const serve = async (socket) => {
    for await (const frame of framesOf(socket)) {
      const text = Buffer.from(frame.body).toString('latin1')
      const request = Buffer.from(text.replace(/timeout.\d+/s, ''), 'latin1').toString('base64')
      if (upstream !== undefined && !exchanges.some((one) => one.request === request))
        exchanges.push({ request, response: await ask(frame) })
      const response = exchanges.find((one) => one.request === request)?.response ?? {
        flags: 2,
        status: 60,
        body: 'Tg==',
      }
      socket.write(classicBytes({ ...response, body: Buffer.from(response.body, 'base64') }, frame.id))
    }
  }
  return listening(createServer((socket) => serve(socket).catch(() => socket.destroy())))
}

export async function listening(server) {
  const sockets = new Set()
  server.on('connection', (socket) => sockets.add(socket))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return {
    port: server.address().port,
    close() {
      server.close()
      for (const socket of sockets) socket.destroy()
    },
  }
}

/** The leaves below the paths, with their data. */
export async function readZnodes(url, paths) {
  const engine = await openCoordinationEngine(url, {})
  const leaves = async (path) => {
    const { children } = await engine.client.children(path)
    if (children.length === 0) return [[path, Buffer.from((await engine.client.get(path)).data).toString()]]
    return (await Promise.all(children.map((child) => leaves(`${path}/${child}`)))).flat()
  }
  const znodes = (await Promise.all(paths.map(leaves))).flat()
  await engine.close()
  return Object.fromEntries(znodes)
}

/** Creates recorded znodes, with the recorded ports replaced. */
export async function writeZnodes(url, znodes, ports = {}) {
  const engine = await openCoordinationEngine(url, {})
  const moved = (text) =>
    text
      .replace(/(?<=%3A|:|\\")\d{4,5}(?!\d)/g, (port) => ports[port] ?? port)
      .replaceAll('2130706433', '127.0.0.1')
  for (const [path, text] of Object.entries(znodes)) {
    const names = moved(path).split('/')
    for (let depth = 2; depth <= names.length; depth++) {
      const at = names.slice(0, depth).join('/')
      if (!(await engine.client.exists(at)))
        await engine.client.create(at, Buffer.from(depth < names.length ? '' : moved(text)))
    }
  }
  await engine.close()
}

export function byApplicationOnly(znodes) {
  return Object.fromEntries(Object.entries(znodes).filter(([path]) => !path.includes('/providers/')))
}
