import { join } from 'node:path'
import { describe, it } from 'vitest'
import { connect } from '../../src/index.ts'
import { restoreBackup, startServer } from '../../src/server/index.ts'
import { repeatsInDeepRun } from '../effort.ts'
import {
  dataSetsOf,
  FEATURE_SERVERS,
  LARGE_MESSAGES,
  manage,
  ORDER_KEYS,
  ROUNDS,
  readBroker,
} from './feature-state.js'
import { reservePorts, unpack } from './fixture-directory.ts'
import { LATEST_RELEASE, releasesSince } from './released-build.js'

const timeoutMs = 60_000

/** The gate opens the ZAB and Multi-Paxos clusters of the first release that has them, and of the latest. */
function protocolsOf(release) {
  if (release === 'cb9c403' || release === LATEST_RELEASE) return ['raft', 'zab', 'paxos']
  return ['raft', ...repeatsInDeepRun('zab', 'paxos')]
}

describe.each(releasesSince('cb9c403'))(
  'the data sets, sessions and broker state that %s has written',
  (release) => {
    it('open in the directory of a standalone server', async (context) => {
      const { directory, expected } = await unpack(release, 'features-standalone', context.onTestFinished)
      await expectFeatures(await start({ port: 0, data: join(directory, '0') }, context), expected, context)
    })

    it.for(protocolsOf(release))('open in the directories of a %s cluster', async (consensus, context) => {
      const ports = FEATURE_SERVERS[consensus]
      await reservePorts(ports, context)
      const { directory, expected } = await unpack(release, `features-${consensus}`, context.onTestFinished)
      const cluster = { members: ports.map((port) => `127.0.0.1:${port}`), consensus }
      const [first] = await Promise.all(
        ports.map((port, at) => start({ port, data: join(directory, `${at}`), cluster }, context)),
      )
      await expectFeatures(first, expected, context)
    })

    it('are restored from a backup, with the ledger of an earlier restore', async (context) => {
      const { directory, expected } = await unpack(release, 'backup', context.onTestFinished)
      const data = join(directory, 'data')
      const { idCounters } = await restoreBackup(join(directory, 'features.backup'), {
        data: [data],
        ledger: join(directory, 'ledger'),
      })
      context.expect(idCounters).toBe(1)
      await expectFeatures(await start({ port: 0, data }, context), expected, context)
    })
  },
)

async function start(options, { onTestFinished }) {
  const server = await startServer({ ...options, managementPort: 0 })
  onTestFinished(() => server.close())
  return server
}

async function expectFeatures(server, expected, { expect, onTestFinished }) {
  const app = await connect(server.url, { timeoutMs, registry: { cacheFolder: false } })
  onTestFinished(() => app.close())
  await expectDataSets(app, expected, expect)
  await expectSessions(app, expected, expect)
  await expectBroker(app, server.managementPort, expected, expect)
}

async function expectDataSets(app, expected, expect) {
  const { balances, visitors, online, banner, themes } = dataSetsOf(app)
  expect((await balances.list({ timeoutMs })).entries).toEqual(expected.balances)
  expect(await visitors.get()).toBe(10)
  expect((await online.values()).toSorted()).toEqual(ROUNDS.toSorted())
  expect(await banner.get()).toBe(ROUNDS.at(-1))
  expect((await themes.list()).entries).toEqual(ROUNDS.toSorted().map((key) => ({ key, value: '深色' })))
}

async function expectSessions(app, expected, expect) {
  const sessions = await app.sessions({ namespace: 'default', timeoutMs })
  expect(await sessions.listOf(7)).toHaveLength(ROUNDS.length)
  for (const [at, round] of ROUNDS.entries())
    expect((await sessions.load(expected.sessionIds[at]))?.data).toEqual({ userId: 7, round })
}

async function expectBroker(app, port, { definitions, partitions }, expect) {
  // A cluster starts its broker after its members are ready.
  await expect.poll(async () => (await readBroker(port)).partitions).toEqual(partitions)
  for (const [kind, entries] of Object.entries((await readBroker(port)).definitions)) {
    // The releases before 0.7.0 have no policies.
    const stored = definitions[kind] ?? []
    expect(entries, kind).toHaveLength(stored.length)
    for (const entry of stored) expect(entries, kind).toContainEqual(expect.objectContaining(entry))
  }
  if (definitions.policies) await expectPolicies(app, expect)
  for (const round of ROUNDS)
    expect(await manage(port, 'GET whoami', undefined, `${round}:secret`)).toMatchObject({ name: round })

  // Each key has two stored messages. A third one must reach the same partition.
  const steps = app.queue('steps', { ordered: true })
  for (const key of ORDER_KEYS) await steps.send(`${key} current`, { key })
  expect((await readBroker(port)).partitions).toEqual(
    partitions.map(({ name, messages }) => ({ name, messages: messages * 1.5 })),
  )
  const handled = await receive(steps, ORDER_KEYS.length * 3)
  for (const key of ORDER_KEYS)
    expect(handled.filter((step) => step.startsWith(key))).toEqual(
      [...ROUNDS, 'current'].map((round) => `${key} ${round}`),
    )

  expect(await receive(app.queue('large'), LARGE_MESSAGES.length)).toEqual(LARGE_MESSAGES)

  // The delayed messages became due while the servers were stopped.
  expect(await receive(app.queue('reminders'), ROUNDS.length)).toEqual(ROUNDS)
  const peek = { count: 10, ackmode: 'ack_requeue_true', encoding: 'auto' }
  await expect
    .poll(async () =>
      (await manage(port, 'POST queues/%2F/due/get', peek)).map(({ payload }) => payload).sort(),
    )
    .toEqual(ROUNDS.toSorted())
}

/** The queue of each round has the limit of its operator policy, and the overflow of its policy. */
async function expectPolicies(app, expect) {
  for (const round of ROUNDS) {
    const queue = app.queue(`capped-${round}`, { declare: false })
    await queue.send('first')
    await expect(queue.send('second')).rejects.toMatchObject({ code: 'MQ_NOT_TAKEN' })
  }
}

/** The first `count` messages of a queue. */
function receive(queue, count) {
  const messages = []
  return new Promise((resolve, reject) => {
    const handler = (message) => void (messages.push(message) === count && resolve(messages))
    queue.consume(handler, { concurrency: 1 }).catch(reject)
  })
}
