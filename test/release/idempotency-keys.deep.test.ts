import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { MemoryRegistry } from '../rpc/memory-registry.ts'
import { buildVersions, importFrom, LATEST_RELEASE, releasesSince } from './released-build.js'

const PACKAGES = await buildVersions(releasesSince('ee3025e4'))

/** Starts a provider of one version on the key log, calls it with a client of another, and returns the answers. */
async function answersOf(version, folder) {
  const rpc = await importFrom(PACKAGES[version], 'fenbu/rpc')
  const other = await importFrom(
    PACKAGES[version === LATEST_RELEASE ? 'current' : LATEST_RELEASE],
    'fenbu/rpc',
  )
  const SoldOut = rpc.defineError('SHOP_SOLD_OUT', { outcome: 'executed' })
  const envelope = async ({ args }, next) => {
    if (args[0] === 'plain') return await next()
    const value = await next().then(
      (result) => ({ data: result.value }),
      (error) => ({ error: error.code }),
    )
    return { type: 'value', value }
  }

  const registry = new MemoryRegistry()
  const store = await rpc.openDedupeLog(folder)
  const server = await rpc.createRpcServer({ registry, interceptors: [envelope] })
  const methods = { buy: () => version, fail: () => Promise.reject(SoldOut(version)) }
  await server.provide('shop', methods, { deduplicate: { store } })
  const client = other.createRpcClient({ registry, timeoutMs: 60_000 })

  const answers = []
  for (const method of Object.keys(methods))
    for (const form of ['plain', 'wrapped'])
      answers.push(
        await client
          .invoke('shop', method, [form], { idempotencyKey: form })
          .catch((error) => `${error.code}: ${error.message}`),
      )

  await client.close()
  await server.close()
  await store.close()
  return answers
}

it.each([...releasesSince('ee3025e4').map((release) => [release, 'current']), ['current', LATEST_RELEASE]])(
  'the keys that %s has stored are replayed by %s, through its interceptors',
  async (writer, reader) => {
    const folder = mkdtempSync(join(tmpdir(), 'fenbu-keys-'))
    onTestFinished(() => rmSync(folder, { recursive: true }))
    const expected = [writer, { data: writer }, `SHOP_SOLD_OUT: ${writer}`, { error: 'SHOP_SOLD_OUT' }]
    expect(await answersOf(writer, folder)).toEqual(expected)
    expect(await answersOf(reader, folder)).toEqual(expected)
  },
)
