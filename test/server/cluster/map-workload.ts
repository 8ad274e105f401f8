import { below, chance, type HistoryClient, pick } from '../../../sim/simulator/index.ts'
import { isFenbuError, type Random } from '../../../src/platform/base/index.ts'

/** Access to a map: a client of real servers, or a server in virtual time. */
export interface MapClient {
  get(key: string): Promise<{ readonly value: Uint8Array; readonly version: number } | undefined>
  put(key: string, value: Uint8Array, ifVersion?: number): Promise<Change>
  delete(key: string): Promise<Change>
}

interface Change {
  readonly done: boolean
  readonly version: number
}

export const KEYS = ['a', 'b', 'c'] as const

/** Runs one random operation on the map and records it in the history. `text` is a unique value. False if it failed. */
export async function doSomething(
  map: MapClient,
  client: HistoryClient,
  random: Random,
  text: string,
): Promise<boolean> {
  const key = pick(random, KEYS)
  if (chance(random, 0.4)) return read(map, client, key)
  const value = new TextEncoder().encode(text)
  if (chance(random, 0.1)) {
    client.invoke('delete', key)
    return ended(client, async () => (await map.delete(key)).done)
  }
  if (chance(random, 0.7)) {
    client.invoke('put', key, text)
    return ended(client, async () => (await map.put(key, value)).version)
  }
  const expected = below(random, 40)
  client.invoke('cas', key, [expected, text])
  return ended(client, async () => {
    const { done, version } = await map.put(key, value, expected)
    return done ? version : null
  })
}

export function read(map: MapClient, client: HistoryClient, key: string): Promise<boolean> {
  client.invoke('get', key)
  return ended(client, async () => {
    const found = await map.get(key)
    return found ? [new TextDecoder().decode(found.value), found.version] : null
  })
}

async function ended(
  client: HistoryClient,
  work: () => Promise<Parameters<HistoryClient['returned']>[0]>,
): Promise<boolean> {
  try {
    client.returned(await work())
    return true
  } catch (error) {
    if (!isFenbuError(error)) throw error
    client.failed(error.outcome)
    return false
  }
}
