import { connect, type KvClient } from '../../../../src/kv/index.ts'
import type { ClusterProcesses } from './cluster-processes.ts'

/** Long enough for a busy machine. */
const TIMEOUT_MS = 60_000

const keyOf = (number: number): string => `kept/${number}`

/** Puts a key that is never changed again. Resolves once it is acknowledged. */
export async function keep({ places }: ClusterProcesses, number: number): Promise<void> {
  await withMap(places.addresses.join(), (map) =>
    map.put(keyOf(number), Uint8Array.of(number), { timeoutMs: TIMEOUT_MS }),
  )
}

/** The first `count` marker keys that are missing on any server, as `server: key`. */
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
