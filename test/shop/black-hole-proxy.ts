import { type AddressInfo, connect, createServer, type Socket } from 'node:net'

/** A TCP proxy that can start to drop all traffic while keeping both ends connected. */
export interface BlackHoleProxy {
  readonly port: number
  /** The port to which new connections are forwarded. */
  target: number
  /** Bytes forwarded in both directions before `dropTraffic`. */
  carriedBytes: number
  dropTraffic(): void
  close(): Promise<void>
}

export async function startBlackHoleProxy(): Promise<BlackHoleProxy> {
  const sockets = new Set<Socket>()
  let isDropping = false
  const server = createServer((near) => {
    const far = connect({ host: '127.0.0.1', port: proxy.target })
    for (const [from, to] of [
      [near, far],
      [far, near],
    ] as const) {
      sockets.add(from)
      from.on('data', (bytes) => {
        if (isDropping) return
        proxy.carriedBytes += bytes.length
        to.write(bytes)
      })
      from.on('error', () => to.destroy())
      from.on('close', () => {
        sockets.delete(from)
        if (!isDropping) to.destroy()
      })
    }
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const proxy: BlackHoleProxy = {
    port: (server.address() as AddressInfo).port,
    target: 0,
    carriedBytes: 0,
    dropTraffic() {
      isDropping = true
    },
    async close() {
      for (const socket of sockets) socket.destroy()
      await new Promise((resolve) => server.close(resolve))
    },
  }
  return proxy
}
