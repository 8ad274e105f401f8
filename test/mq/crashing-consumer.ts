import { once } from 'node:events'
import { type AddressInfo, createConnection, createServer, type Socket } from 'node:net'
import { connect, type MqClient, type MqClientOptions } from '../../src/mq/index.ts'

export interface CrashableClient {
  readonly mq: MqClient
  /** Cuts every connection for good, which is all that a broker sees of a crash. The result never settles. */
  crash(): Promise<never>
  readonly crashed: Promise<void>
  /** Cuts every connection, and new ones until `reconnect`. The client lives on. */
  disconnect(): void
  reconnect(): void
  close(): Promise<void>
}

/** A client behind a TCP proxy, as a stand-in for a process that can be killed. */
export async function startCrashableClient(
  brokerPort: number,
  options: MqClientOptions = {},
): Promise<CrashableClient> {
  const sockets: Socket[] = []
  let isReachable = true
  const proxy = createServer({ noDelay: true }, (client) => {
    if (!isReachable) return void client.destroy()
    const broker = createConnection({ port: brokerPort, host: '127.0.0.1', noDelay: true })
    for (const socket of [client, broker]) sockets.push(socket.on('error', () => {}))
    client.pipe(broker).pipe(client)
  })
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  const mq = connect(`amqp://127.0.0.1:${(proxy.address() as AddressInfo).port}`, {
    drainTimeoutMs: 0,
    ...options,
  })
  const cut = (): void => {
    proxy.close()
    for (const socket of sockets) socket.destroy()
  }
  return {
    mq,
    crash() {
      cut()
      void mq.close()
      return new Promise(() => {})
    },
    crashed: once(proxy, 'close').then(() => {}),
    disconnect() {
      isReachable = false
      for (const socket of sockets.splice(0)) socket.destroy()
    },
    reconnect() {
      isReachable = true
    },
    close: () => mq.close().then(cut),
  }
}
