import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { seededRandom } from '../../sim/simulator/index.ts'
import * as currentClient from '../../src/mq/index.ts'
import * as currentCore from '../../src/server/broker/core/index.ts'
import { type EmbeddedBroker, startEmbeddedBroker } from '../server/broker/embedded-broker.ts'
import { MemoryPages } from '../server/broker/memory-pages.ts'
import { buildVersions, importFrom, LATEST_RELEASE, releasesSince } from './released-build.js'

// Only the latest release shares a cluster with this version, but older clients keep running during an upgrade.
const CLIENTS = releasesSince('ee3025e4')
const BUILDS = await buildVersions(CLIENTS)

let broker: EmbeddedBroker
let releasedCore: typeof currentCore

beforeAll(async () => {
  releasedCore = await import(
    pathToFileURL(join(BUILDS[LATEST_RELEASE], 'dist/server/broker/core/index.js')).href
  )
  broker = await startEmbeddedBroker()
})
afterAll(() => broker.stop())

function open({ connect }) {
  const mq = connect(`amqp://127.0.0.1:${broker.port}`)
  onTestFinished(() => mq.close())
  return mq
}

/** The digest and the snapshot of a member that has applied the entries. */
function stateAfter({ Broker, BrokerMachine, resolveBrokerOptions }, entries) {
  const world = { log: {}, pages: new MemoryPages(), random: seededRandom('member'), soon() {}, wakeAt() {} }
  const machine = new BrokerMachine(new Broker(world, resolveBrokerOptions(), '0'))
  for (const entry of entries)
    machine.apply({ ...entry, data: new Uint8Array(Buffer.from(entry.data, 'hex')) })
  const cursor = machine.snapshot()
  const chunks = []
  for (let chunk = cursor.next(4_096); chunk; chunk = cursor.next(4_096)) chunks.push(Buffer.from(chunk))
  cursor.close()
  return { digest: machine.digest(), snapshot: Buffer.concat(chunks).toString('hex') }
}

it.each([1, 3])(
  `a member of ${LATEST_RELEASE} and a current one reach the same state from dead letters of version %i`,
  (version) => {
    const entries = JSON.parse(
      readFileSync(`test/server/broker/fixtures/dead-letter-log-${version}.json`, 'utf8'),
    )
    expect(stateAfter(currentCore, entries)).toEqual(stateAfter(releasedCore, entries))
    expect(stateAfter(currentCore, entries.slice(0, -1))).not.toEqual(stateAfter(releasedCore, entries))
  },
)

describe.each(CLIENTS)('with a client of %s', async (release) => {
  const releasedClient = await importFrom(BUILDS[release], 'fenbu/mq')

  it.each([
    ['upgrade', () => [releasedClient, currentClient]],
    ['rollback', () => [currentClient, releasedClient]],
  ])('a temporary subscription keeps its retries across one %s', async (name, versionsOf) => {
    const attempts = []
    const failTwice = (_event, { attempt }) => {
      attempts.push(attempt)
      if (attempt < 3) throw new Error('again')
    }
    const options = { expiresMs: 60_000, retryDelaysMs: [1_000, 1_000] }
    const [before, after] = versionsOf().map((version) => open(version).topic(`${name}-${release}`))

    const first = await before.subscribe('page', failTwice, options)
    await before.publish('x', { expiresMs: 60_000 })
    await expect.poll(() => attempts).toEqual([1])
    await first.close()
    await after.subscribe('page', failTwice, options)
    await expect.poll(() => attempts).toEqual([1, 2, 3])
  })

  it('released and current consumers share the partitions of an ordered queue', async () => {
    const options = { ordered: true, partitions: 4 }
    const owners = new Map()
    const queues = [releasedClient, currentClient, currentClient].map((version) =>
      open(version).queue(`steps-${release}`, options),
    )
    for (const [at, queue] of queues.entries()) await queue.consume((_, { key }) => void owners.set(key, at))

    const busyConsumers = async () => {
      await Promise.all(Array.from({ length: 32 }, (_, key) => queues[0].send(0, { key: `${key}` })))
      return new Set(owners.values()).size
    }
    await expect.poll(busyConsumers, { interval: 300 }).toBe(3)
  })
})
