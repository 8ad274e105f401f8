import { once } from 'node:events'
import { connect, createServer, type Socket } from 'node:net'
import { Writable } from 'node:stream'
import { type Hosts, loopbackHosts } from './hosts.ts'

interface Link {
  readonly from: number
  readonly to: number
  readonly sockets: readonly [Socket, Socket]
  /** The destination of each socket's input. */
  readonly sinks: readonly [Writable, Writable]
}

/**
 * Servers on loopback that reach each other through proxies, so that partitions need no root. Clients use `listening`
 * and are never cut off. A cut stops both directions of the connections that one server has opened to another, without
 * closing them. The proxies delay each direction by `delayMs`.
 */
export async function proxiedHosts(
  count: number,
  delayMs = 0,
): Promise<Hosts & { listening: readonly string[] }> {
  const hosts = await loopbackHosts(2 * count)
  const [addresses, listening] = [hosts.addresses.slice(0, count), hosts.addresses.slice(count)]
  const portOf = (address: string): number => Number(address.split(':')[1])
  const links = new Set<Link>()
  const cuts = new Set<string>()
  const apply = ({ from, to, sockets, sinks }: Link): void => {
    for (const [at, socket] of sockets.entries()) {
      socket.unpipe()
      if (!cuts.has(`${from} ${to}`)) socket.pipe(sinks[at]!)
    }
  }
  const forward = (inbound: Socket, first: Buffer, to: number): void => {
    const outbound = connect({ host: '127.0.0.1', port: portOf(listening[to]!), noDelay: true })
    // A member's hello contains its own address. An admin client has none, and gets -1.
    const from = addresses.findIndex((address) => first.includes(address))
    const sinks = [delayed(outbound, delayMs), delayed(inbound, delayMs)] as const
    const link = { from, to, sockets: [inbound, outbound], sinks } as const
    const destroyNow = (): void => {
      links.delete(link)
      for (const socket of link.sockets) socket.destroy()
    }
    // The delayed bytes arrive first.
    const destroy = delayMs === 0 ? destroyNow : () => setTimeout(destroyNow, delayMs)
    for (const socket of link.sockets) socket.on('error', destroy)
    outbound.on('close', destroy)
    links.add(link)
    inbound.pause().unshift(first)
    apply(link)
  }
  const proxies = addresses.map((address, to) =>
    createServer({ noDelay: true }, (inbound) => {
      inbound.on('error', () => inbound.destroy())
      inbound.once('data', (first) => forward(inbound, first, to))
    }).listen(portOf(address), '127.0.0.1'),
  )
  await Promise.all(proxies.map((proxy) => once(proxy, 'listening')))
  return {
    ...hosts,
    addresses,
    listening,
    cut(from, to) {
      cuts.add(`${from} ${to}`)
      for (const link of links) apply(link)
    },
    heal() {
      cuts.clear()
      for (const link of links) apply(link)
    },
    close() {
      for (const proxy of proxies) proxy.close()
      for (const { sockets } of links) for (const socket of sockets) socket.destroy()
    },
  }
}

/** Adds latency without limiting the throughput. Timers of one duration fire in order. */
function delayed(socket: Socket, delayMs: number): Writable {
  if (delayMs === 0) return socket
  return new Writable({
    write(chunk, _encoding, done) {
      setTimeout(() => socket.write(chunk), delayMs)
      done()
    },
    final(done) {
      setTimeout(() => socket.end(), delayMs)
      done()
    },
  })
}
