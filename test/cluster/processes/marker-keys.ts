import { connect, type KvClient } from '../../../src/kv/index.ts'
import type { ClusterProcesses } from './cluster-processes.ts'

/** On a machine however busy. */
const TIMEOUT_MS = 60_000

const keyOf = (number: number): string => `kept/${number}`

/** Puts a key that is never changed again. Resolves once it is acknowledged. */
export async function keep({ places }: ClusterProcesses, number: number): Promise<void> {
  await withMap(places.addresses.join(), (map) =>
    map.put(keyOf(number), Uint8Array.of(number), { timeoutMs: TIMEOUT_MS }),
  )
}

/** What some server does not have any more of the first `count` things, as `server: key`. */
export async function missing({ places }: ClusterProcesses, count: number): Promise<readonly string[]> {
  const lost: string[] = []
  for (const address of places.addresses)
    await withMap(address, async (map) => {
      for (let number = 0; number < count; number++) {
        const found = await map.get(keyOf(number), { timeoutMs: TIMEOUT_MS })
        if (found?.value[0] !== number % 256) lost.push(`${address}: ${keyOf(number)}`)
      }
    })
  return lost
}

async function withMap<Result>(address: string, use: (map: KvClient) => Promise<Result>): Promise<Result> {
  const map = connect(`fenbu://${address}`)
  try {
    return await use(map)
  } finally {
    await map.close()
  }
}
