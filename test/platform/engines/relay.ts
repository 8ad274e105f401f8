import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { FaultProxy } from '../../../src/testing/fault-proxy.ts'
import { freeNacosPort, portOf, withPort } from '../../nacos/ports.ts'

const SLICES_PER_SECOND = 10

/** A TCP relay on the loopback in front of the engine of a URL. Its own `url` is that URL with the relay's port. */
export async function startRelay(url: string) {
  const links = new Set()
  // Nacos serves gRPC at the port of its URL plus 1,000. At that port itself, it takes only logins.
  const offset = url.startsWith('nacos:') ? 1_000 : 0
  const logins =
    offset > 0 && (await FaultProxy.open({ host: '127.0.0.1', port: portOf(url) }, await freeNacosPort()))
  let target = portOf(url) + offset
  let silencesNew = false
  let refusesNew = false
  let bytesPerSecond = Number.POSITIVE_INFINITY
  let lostReplies = 0
  let repliedBytes = 0
  const server = createServer((near) => {
    if (refusesNew) return void near.destroy()
    const far = connect(target, '127.0.0.1')
    const link = { sockets: [near, far], isSilent: silencesNew, repliesLeft: Number.POSITIVE_INFINITY }
    links.add(link)
    /** Settles when the bytes that are delayed have been sent. */
    let delayed: Promise<void> | undefined
    const reply = (bytes: Buffer) => {
      repliedBytes += bytes.length
      if (--link.repliesLeft === 0) {
        lostReplies++
        for (const socket of link.sockets) socket.destroy()
      } else if (delayed === undefined && bytes.length * SLICES_PER_SECOND <= bytesPerSecond)
        near.write(bytes)
      else {
        const sending = Promise.resolve(delayed).then(async () => {
          await writeSlowly(near, bytes, () => bytesPerSecond)
          if (delayed === sending) delayed = undefined
        })
        delayed = sending
      }
    }
    for (const [from, to] of [link.sockets, link.sockets.toReversed()]) {
      from.allowHalfOpen = true
      from.setNoDelay()
      from.on('data', (bytes) => link.isSilent || (to === near ? reply(bytes) : to.write(bytes)))
      from.on('end', () => link.isSilent || Promise.resolve(delayed).then(() => to.end()))
      from.on('error', () => link.isSilent || to.destroy())
    }
  })
  await once(server.listen(logins ? logins.address.port + offset : 0, '127.0.0.1'), 'listening')
  const { port } = server.address()
  const silenceConnections = () => {
    for (const link of links) link.isSilent = true
  }
  const dropConnections = () => {
    for (const { sockets } of links) for (const socket of sockets) socket.destroy()
  }
  return {
    port,
    url: withPort(url, port - offset),
    /** Sends new connections to another engine, as the endpoint of a managed service does after a failover. */
    moveTo(other: string) {
      target = portOf(other) + offset
    },
    /** Existing connections stay open and carry nothing, as after a NAT has forgotten them. New ones work. */
    silenceConnections,
    /** The same for new connections, as after a machine has lost power. */
    silence() {
      silencesNew = true
      silenceConnections()
    },
    /** Closes all connections, and each new one at once. */
    refuseConnections() {
      refusesNew = true
      dropConnections()
    },
    /** New connections work again. Silent ones stay silent. */
    acceptConnections() {
      silencesNew = false
      refusesNew = false
    },
    /** Each existing connection is closed when its `nth` reply from now arrives, which is not forwarded. */
    loseReply(nth: number) {
      for (const link of links) link.repliesLeft = nth
    },
    lostReplies: () => lostReplies,
    /** The bytes that the engine has sent on all connections. */
    repliedBytes: () => repliedBytes,
    /** Limits the rate at which each connection delivers large replies. */
    throttle(rate: number) {
      bytesPerSecond = rate
    },
    dropConnections,
    async close() {
      dropConnections()
      if (logins) await logins.close()
      await new Promise((resolve) => server.close(resolve))
    },
  }
}

async function writeSlowly(socket, bytes: Buffer, bytesPerSecond: () => number) {
  for (let sent = 0; sent < bytes.length && socket.writable; ) {
    const slice = bytes.subarray(sent, sent + bytesPerSecond() / SLICES_PER_SECOND)
    await sleep((1_000 * slice.length) / bytesPerSecond())
    socket.write(slice)
    sent += slice.length
  }
}
