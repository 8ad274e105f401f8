import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { BrokerMachine } from '../../../src/server/broker/core/index.ts'
import { MemoryBroker } from './memory-broker.ts'

// The log restricts guest on amq.topic and on another exchange, and deletes the second entry. The snapshot has the result.
const FIXTURE = JSON.parse(readFileSync('test/server/broker/fixtures/topic-permissions-4.json', 'utf8'))
const ENTRY = {
  user: 'guest',
  host: '/',
  exchange: 'amq.topic',
  given: { write: '^{username}', read: '^{vhost}' },
  patterns: { write: '^guest', read: '^/' },
}
const bytesOf = (hex) => new Uint8Array(Buffer.from(hex, 'hex'))

it('reads topic permissions from a log of version 4, and keeps them in a snapshot', () => {
  const entries = FIXTURE.entries.map((entry) => ({ ...entry, data: bytesOf(entry.data) }))
  const recovered = new MemoryBroker({}, { epoch: 1, entries })
  for (const { broker } of [recovered, recovered.restoreFromSnapshot()])
    expect(broker.state.accounts.topicPermissionsOf('guest')).toEqual([ENTRY])
})

it('reads topic permissions from a snapshot of version 4', () => {
  const { broker } = new MemoryBroker()
  const loader = new BrokerMachine(broker).restore()
  for (const chunk of FIXTURE.snapshot) loader.add(bytesOf(chunk))
  loader.finish()
  expect(broker.state.accounts.topicPermissionsOf('guest')).toEqual([ENTRY])
})
