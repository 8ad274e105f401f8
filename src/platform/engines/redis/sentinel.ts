import type { EventEmitter } from 'node:events'

/** The private state of a Sentinel client of ioredis 5. From 6 on, the detector has `masterName`. */
interface SentinelClient {
  readonly options?: object
  readonly connector?: {
    readonly failoverDetector?: {
      readonly masterName?: string
      readonly sentinels?: readonly { readonly client: EventEmitter }[]
    } | null
  }
  on(event: 'connect', listener: () => void): unknown
}

/**
 * The failover detector of ioredis 5 drops the connection when the Sentinels fail over any primary, which fails the commands in
 * flight. The driver has no option for this, so its listeners are given only the announcements of the client's own primary.
 */
export function ignoreOtherPrimaries(client: SentinelClient): void {
  const { name, sentinels } = (client.options ?? {}) as {
    readonly name?: string
    readonly sentinels?: unknown
  }
  if (!Array.isArray(sentinels)) return
  // Each connection has a new detector.
  client.on('connect', () => {
    const detector = client.connector?.failoverDetector
    if (detector?.masterName !== undefined) return
    for (const { client: sentinel } of detector?.sentinels ?? []) {
      const listeners = sentinel.listeners('message')
      sentinel.removeAllListeners('message').on('message', (channel: string, message: string) => {
        // "<name> <old host> <old port> <new host> <new port>"
        if (message.split(' ').slice(0, -4).join(' ') !== name) return
        for (const listener of listeners) listener(channel, message)
      })
    }
  })
}
