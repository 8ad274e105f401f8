import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { MemoryBroker } from './memory-broker.ts'

// Each fixture is the log of a broker with the queues a, b and c. They have a TTL of 100 ms, and dead-letter to the next one
// and from c to a. A message was published to a, and has arrived in b. Version 1 was written by release 0.2.0.
function recovered(version) {
  const entries = JSON.parse(
    readFileSync(join(import.meta.dirname, `fixtures/dead-letter-log-${version}.json`), 'utf8'),
  )
  return new MemoryBroker(
    {},
    {
      epoch: 1,
      entries: entries.map((one) => ({ ...one, data: new Uint8Array(Buffer.from(one.data, 'hex')) })),
    },
  )
}

async function deathsIn(broker, queue) {
  const channel = await (await broker.connect()).channel()
  const message = await channel.get(queue)
  return message?.properties.headers.get('x-death').map((death) => death.get('queue'))
}

it.each([1, 3])('a dead letter in a log of version %i is recovered with its x-death', async (version) => {
  expect(await deathsIn(recovered(version), 'b')).toEqual(['a'])
})

it.each([
  [1, ['b']],
  [3, ['b', 'a']],
])(
  'a dead letter in a log of version %i is next dead-lettered with the history %j',
  async (version, history) => {
    const broker = recovered(version)
    broker.pass(250)
    expect(await deathsIn(broker, 'c')).toEqual(history)
  },
)

it.each([1, 3])(
  'the cycle of a dead letter in a log of version %i ends, despite restarts',
  async (version) => {
    let broker = recovered(version)
    for (let waitedMs = 250; waitedMs < 700; waitedMs += 100) {
      broker.pass(waitedMs)
      broker = broker.restart()
    }
    for (const queue of ['a', 'b', 'c']) expect(await deathsIn(broker, queue)).toBeUndefined()
  },
)
