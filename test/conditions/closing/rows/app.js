import assert from 'node:assert/strict'
import { connect } from 'fenbu'
import { given, uniqueName } from '../../cell.js'
import { applicationPool, assertFree, ignore, NAME, onEach, prepareIds, untilAborted } from '../setups.js'

/** One second each to mark the services as draining and to withdraw them, two for a poll of the sagas, and half for closing in turn. */
const STEPS_MS = 4_500

/** `reach` returns the URL for the engines of the other modules. */
async function openEveryModule(url, reach, topics = []) {
  await prepareIds()
  const [fenbu, postgres, amqp] = await Promise.all([given.fenbu, given.postgres, given.amqp].map(reach))
  const log = url.startsWith('mysql') ? url : postgres
  const app = await connect(
    {
      registry: url,
      lock: url,
      ids: url,
      session: url,
      coordination: fenbu,
      kv: fenbu,
      limits: fenbu,
      mq: amqp,
    },
    {
      registry: { cacheFolder: false },
      transactions: { log, databases: { [NAME]: await applicationPool(postgres) }, topics },
    },
  )
  await app.provide(NAME, { ping: () => 1 })
  await app.service(NAME, { timeoutMs: 30_000 }).ping()
  await app.queue(NAME).consume(ignore)
  await app.lock(NAME, { ttlMs: 40_000 })
  await app.ids(NAME)
  await app.coordination.create(`/${NAME}`, new Uint8Array(), { mode: 'ephemeral' })
  await new Promise((resolve, reject) => {
    app.locks.lead(uniqueName(), (term) => Promise.all([resolve(), untilAborted(term)])).catch(reject)
  })
  const sessions = await app.sessions({ namespace: 'shop' })
  const use = () => Promise.all([sessions.create({}), app.kv(NAME).put('key', 1), app.lock(uniqueName())])
  return { handle: app, use, verify: (direct) => assertFree(direct, NAME) }
}

const EVERY_MODULE = { needs: ['fenbu', 'postgres', 'amqp'], waitsMs: STEPS_MS }

export const rows = {
  ...onEach(['postgres', 'mysql', 'redis', 'fenbu'], 'every module, with locks, registry and sessions', {
    ...EVERY_MODULE,
    covers: ['app App.close', 'app App.drain', 'transaction Transactions.stopRecovery'],
    conditions: ['idle', 'busy', 'slow'],
    awaitsCall: true,
    gate: { postgres: ['idle'], mysql: ['idle'], fenbu: ['idle'] },
    open: (url, network) => openEveryModule(url, (other) => network.to(other)),
  }),
  ...onEach(['postgres'], 'every module and an outbox', {
    ...EVERY_MODULE,
    conditions: ['idle'],
    // The last batch of the outbox.
    waitsMs: STEPS_MS + 11_000,
    open: (url, network) => openEveryModule(url, (other) => network.to(other), [NAME]),
  }),
  ...onEach(['postgres', 'mysql'], 'separate ids', {
    async open(ids) {
      const app = await connect({ ids })
      await app.ids(NAME)
      const strict = app.idSources.strict(NAME)
      return { handle: app, use: () => strict.take() }
    },
    // A `take` keeps its ten seconds, which overlap the five of the deadline.
    waitsMs: 5_000,
  }),
  ...onEach(['postgres', 'mysql'], 'healthy engines beside the silent one', {
    ...EVERY_MODULE,
    conditions: ['idle'],
    async open(url) {
      const { handle: app } = await openEveryModule(url, (other) => other)
      // It shares the coordination session of the first.
      const other = await connect(given.fenbu, { registry: { cacheFolder: false } })
      async function close() {
        await app.close()
        assert.ok(await other.coordination.exists('/'))
      }
      return { handle: { close }, beneath: [other] }
    },
  }),
}
