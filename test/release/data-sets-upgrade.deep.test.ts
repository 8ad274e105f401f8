import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { askServer } from '../../src/cluster/peers/index.ts'
import { connect, connectDataSets } from '../../src/kv/index.ts'
import { freePort } from '../free-port.ts'
import { buildRelease, CURRENT } from './released-build.js'
import { spawnServer } from './server-process.js'

const RELEASED = await buildRelease('0733f47')
const timeoutMs = 60_000

it('a released cluster gains data sets by a rolling upgrade, and its members meet no unknown command', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'fenbu-data-upgrade-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const ports = [await freePort(), await freePort(), await freePort()]
  const addresses = ports.map((port) => `127.0.0.1:${port}`)
  function start(build, at) {
    const flags = [
      '--port',
      `${ports[at]}`,
      '--data',
      join(directory, `${at}`),
      '--cluster',
      addresses.join(),
    ]
    const server = spawnServer(build, flags)
    onTestFinished(() => server.stop('SIGKILL'))
    return server
  }
  const servers = ports.map((_, at) => start(RELEASED, at))
  await Promise.all(servers.map(({ ready }) => ready))
  await using map = connect(`fenbu://${addresses[2]}`, { timeoutMs })
  await map.put('balances', Uint8Array.of(1))
  const upgrade = async (at) => {
    await servers[at].stop()
    await start(CURRENT, at).ready
  }

  await upgrade(0)
  await upgrade(1)
  // The first host is the released server, which does not speak the protocol.
  await using data = connectDataSets(`fenbu://${addresses.toReversed().join()}`, { timeoutMs })
  const visitors = data.open('visitors', { consistency: 'ap', type: 'counter', convergeMs: 1_000 })
  expect(await visitors.increment(5)).toBe(5)
  await expect.poll(() => visitors.status()).toMatchObject({ lagging: [{ address: addresses[2] }] })
  const balances = data.open('balances')
  await expect(balances.put('alice', 1, { timeoutMs: 500 })).rejects.toMatchObject({ code: 'KV_UNAVAILABLE' })
  const { groups } = await askServer(addresses[2], { ask: 'report' })
  expect(groups.map(({ name }) => name)).toEqual(['coordination', 'kv'])
  expect(JSON.stringify(groups)).not.toContain('cannot read')

  await upgrade(2)
  expect(await balances.put('alice', 1, { ifVersion: 0 })).toMatchObject({ done: true })
  await using last = connectDataSets(`fenbu://${addresses[2]}`, { timeoutMs })
  await expect.poll(() => last.open('visitors', { consistency: 'ap', type: 'counter' }).get()).toBe(5)
  expect((await last.open('balances').get('alice'))?.value).toBe(1)
  expect((await map.get('balances'))?.value).toEqual(Uint8Array.of(1))
})
