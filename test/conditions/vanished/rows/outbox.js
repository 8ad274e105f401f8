import assert from 'node:assert/strict'
import { closing } from '../../cell.js'
import { ALL_CLIENTS } from '../clients.js'
import { eventually, firstStart, onEngines, TIMEOUT_MS, warningOf } from '../scenario.js'
import { openCoordinator, WITH_LOG } from '../transactions.js'

const LEASE = /update \S*fenbu_event\b/

const topicOf = (ordered = false, publish = async () => {}) => ({ name: 'placed', ordered, publish })

async function open({ client }, options) {
  const { openOutbox } = await import('fenbu/transaction')
  return closing(
    await openOutbox(client, { service: 'shop', topics: [topicOf()], leaseMs: TIMEOUT_MS, ...options }),
  )
}

/** Resolves with a function that stores an event, and starts no relay. */
async function openWriter(process, topic) {
  const outbox = await open(process, { topics: [topic] })
  await outbox.close()
  return (key) => process.transaction((tx) => outbox.publish(tx, topic, key, topic.ordered ? { key } : {}))
}

/** A relay vanishes while it works on one event. With `isRefused`, its broker refuses that event. */
const relay =
  (statement, { isKeyed = false, isRefused = false, openRelay = open } = {}) =>
  async (scenario) => {
    const published = new Set()
    const topic = topicOf(isKeyed, async (event) => void published.add(event))
    const store = await openWriter(scenario.healthy, topic)
    await store('lost')

    const lostTopic = isRefused ? topicOf(isKeyed, () => Promise.reject(new Error('refused'))) : topic
    await scenario.vanish(statement, () => openRelay(scenario.lost, { topics: [lostTopic] }))
    await openRelay(scenario.healthy, { topics: [topic] })
    return {
      unrelated: (key) => store(key).then(() => eventually(`event ${key}`, () => published.has(key))),
      async takeOver() {
        assert(published.has('lost'))
        assert.deepEqual(await scenario.query('select 1 from fenbu_event'), [])
      },
    }
  }

export const rows = onEngines({
  'first start': { covers: ['transaction openOutbox'], run: firstStart(open) },

  'start with an existing schema': {
    engines: ['postgres'],
    clients: ALL_CLIENTS,
    gate: ['kysely'],
    async run(scenario) {
      const start = async (process, schema) => (await open(process, { schema })).close()
      await start(scenario.healthy, 'shop')
      await scenario.vanish(/pg_namespace|to_regnamespace/, () => start(scenario.lost, 'shop'))
      return { unrelated: (schema) => start(scenario.healthy, schema === 'next' ? 'shop' : schema) }
    },
  },

  lease: { clients: ALL_CLIENTS, run: relay(LEASE) },
  'lease of a keyed event': { run: relay(LEASE, { isKeyed: true }) },
  'lease by a coordinator': { needs: WITH_LOG, run: relay(LEASE, { openRelay: openCoordinator }) },
  removal: { run: relay(/delete .*fenbu_event\b/) },
  'removal of a keyed event': { run: relay(/delete .*fenbu_event\b/, { isKeyed: true }) },
  'record of a failure': { run: relay(/set attempts = attempts/, { isRefused: true }) },

  'sweep of the counters of keys': {
    async run(scenario) {
      const topics = [topicOf(true)]
      const store = await openWriter(scenario.healthy, topics[0])
      await store('lost')
      await scenario.query('delete from fenbu_event')
      await scenario.query('update fenbu_event_key set seq = 1')

      await scenario.vanish(/delete .*fenbu_event_key/, () => open(scenario.lost, { topics }))
      return { unrelated: store, takeOver: () => store('lost') }
    },
  },

  'publish with a key': {
    covers: ['transaction Outbox.publish'],
    async run(scenario) {
      const healthy = await openWriter(scenario.healthy, topicOf(true))
      const lost = await openWriter(scenario.lost, topicOf(true))
      await scenario.vanish(/into \S*fenbu_event/, () => lost('lost'))
      return {
        unrelated: healthy,
        takeOver: () => healthy('lost'),
        isUnlimited: true,
        report: warningOf('FenbuLockWait'),
      }
    },
  },
})
