import { once } from 'node:events'
import { connect, createServer } from 'node:net'

/** A TCP relay on the loopback in front of the engine of a URL. Its own `url` is that URL with the relay's port. */
export async function startRelay(url: string) {
  const links = new Set()
  let target = Number(new URL(url).port)
  let silencesNew = false
  const server = createServer((near) => {
    const far = connect(target, '127.0.0.1')
    const link = { sockets: [near, far], isSilent: silencesNew }
    links.add(link)
    for (const [from, to] of [link.sockets, link.sockets.toReversed()]) {
      from.allowHalfOpen = true
      from.setNoDelay()
      from.on('data', (bytes) => link.isSilent || to.write(bytes))
      from.on('end', () => link.isSilent || to.end())
      from.on('error', () => link.isSilent || to.destroy())
    }
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = server.address()
  const silenceConnections = () => {
    for (const link of links) link.isSilent = true
  }
  const dropConnections = () => {
    for (const { sockets } of links) for (const socket of sockets) socket.destroy()
  }
  return {
    port,
    url: url.replace(`:${target}`, `:${port}`),
    /** Sends new connections to another engine, as the endpoint of a managed service does after a failover. */
    moveTo(other: string) {
      target = Number(new URL(other).port)
    },
    /** Existing connections stay open and carry nothing, as after a NAT has forgotten them. New ones work. */
    silenceConnections,
    /** The same for new connections, as after a machine has lost power. */
    silence() {
      silencesNew = true
      silenceConnections()
    },
    dropConnections,
    async close() {
      dropConnections()
      await new Promise((resolve) => server.close(resolve))
    },
  }
}
