import { randomUUID } from 'node:crypto'
import { onTestFinished } from 'vitest'
import { type CoordinationClient, connect, type Stat } from '../../src/coordination/index.ts'
import { itIsALogOfDecisions, join } from './decisions-contract.ts'
import { itIsASagaLog } from './saga-log-contract.ts'

/** The same client, but for these members. */
export function altered(
  client: CoordinationClient,
  members: Partial<CoordinationClient>,
): CoordinationClient {
  return new Proxy(client, {
    get(_, key, proxy) {
      if (key === 'within') return () => proxy
      const member = Reflect.get(key in members ? members : client, key)
      return typeof member === 'function' ? member.bind(client) : member
    },
  })
}

/** An empty tree on these servers, whose clock seems to leap when `later` is called. */
export function openTree(url: string): {
  readonly log: CoordinationClient
  later(ms: number): Promise<void>
} {
  const client = connect(`${url}/${randomUUID()}`, { callTimeoutMs: 60_000 })
  onTestFinished(() => client.close())
  const leaps: { zxid: bigint; ms: number }[] = []
  const leaptMs = (at: bigint): number => leaps.reduce((sum, { zxid, ms }) => sum + (zxid < at ? ms : 0), 0)
  const shifted = (stat: Stat): Stat => ({
    ...stat,
    ctimeMs: stat.ctimeMs + leaptMs(stat.czxid),
    mtimeMs: stat.mtimeMs + leaptMs(stat.mzxid),
  })
  return {
    log: altered(client, {
      set: (...values) => client.set(...values).then(shifted),
      get: (...values) => client.get(...values).then(({ data, stat }) => ({ data, stat: shifted(stat) })),
    }),
    async later(ms) {
      leaps.push({ zxid: (await client.set('/', new Uint8Array())).mzxid, ms })
    },
  }
}

export function itKeepsALogInItsTree(url: () => string): void {
  itIsALogOfDecisions(async () => openTree(url()))
  itIsASagaLog(async () => {
    const { log, later } = openTree(url())
    return { log: (await join(log, [], 10_000)).sagas, later }
  })
}
