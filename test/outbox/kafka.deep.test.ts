import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import pg from 'pg'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { seededRandom } from '../../sim/simulator/index.ts'
import { kafkaBatchProducer, kafkaTopic, openOutbox } from '../../src/transaction/index.ts'
import { effort, firstSeed } from '../effort.ts'
import { freePort } from '../free-port.ts'
import { engineFolder } from '../interop/engine-folder.ts'
import { createTopic, startRealKafka } from '../interop/real-kafka.js'
import { sharedPostgres } from '../interop/shared-engines.ts'
import { thirdPartyPackage } from '../interop/third-party.ts'
import { kafkaClient, messageCount, readTopic } from './kafka-client.js'

const ROUNDS = Math.ceil(3 * effort)
const KEYS = 20
/** Longer than an election and the longest backoff of an event together. */
const RECOVERY = { timeout: 180_000, interval: 500 }

let kafka: Awaited<ReturnType<typeof startRealKafka>>

beforeAll(async () => {
  await thirdPartyPackage('kafkajs')
  kafka = await startRealKafka({ count: 3, folder: await engineFolder('kafka'), freePort })
}, 240_000)
afterAll(() => kafka?.stop())

it('a retry of kafkajs loses messages of a batch, but neither documented setting of kafkaTopic does', async () => {
  const numbers = Array.from({ length: 100 }, (_, n) => n)
  const storedAfterLostRequest = (topic, send, producerOf = (client) => client.producer()) =>
    withAdmin(async (admin) => {
      await createTopic(admin, topic, { numPartitions: 3 })
      const faults = ['request']
      const client = kafkaClient(kafka.brokers, () => faults.pop())
      const producer = producerOf(client)
      await producer.connect()
      await send(producer, topic).finally(() => producer.disconnect())
      expect(faults).toEqual([])
      return new Set((await readTopic(client, admin, topic)).map(({ value }) => value)).size
    })
  const publishAll = (producer, name) => {
    const topic = kafkaTopic(producer, name)
    return Promise.all(
      numbers.map((n) => topic.publish(n, { messageId: `${n}`, headers: {}, timeoutMs: 60_000 })),
    )
  }
  const sendAll = (producer, topic) =>
    producer.send({ topic, messages: numbers.map((n) => ({ value: `${n}` })) })

  expect(await storedAfterLostRequest('bare', sendAll)).toBeLessThan(100)
  expect(await storedAfterLostRequest('single', publishAll)).toBe(100)
  expect(await storedAfterLostRequest('batched', publishAll, kafkaBatchProducer)).toBe(100)
})

it(`each committed event takes effect once and in the order of its key, despite kills and lost acknowledgements (seed ${firstSeed})`, {
  timeout: (ROUNDS + 1) * 300_000,
}, async () => {
  const { url } = await sharedPostgres()
  const pool = new pg.Pool({ connectionString: url })
  onTestFinished(() => pool.end())
  const rowsOf = async (text) => (await pool.query(text)).rows
  await pool.query(
    'create table committed (key text, n int); create table effects (at serial, key text, n int)',
  )
  for (const topic of ['keyed', 'plain'])
    await withAdmin((admin) => createTopic(admin, topic, { numPartitions: 6 }))

  const start = (settings) => startProcess({ url, brokers: kafka.brokers, ...settings })
  const relays = await Promise.all([true, false].map((batch) => start({ role: 'relay', batch })))
  const consumers = await Promise.all([0, 1].map(() => start({ role: 'consumer' })))
  const stopWriting = await startWriter(pool)

  // Each round has every fault, in an order that the seed decides.
  const random = seededRandom(firstSeed)
  for (let round = 0; round < ROUNDS; round++) {
    const faults = [
      ...[...relays, ...consumers].map(({ killAtWork }) => killAtWork),
      ...[...relays, ...relays, ...relays].map(({ loseAcknowledgement }) => loseAcknowledgement),
      () => killLeader(random.uint32() % 6),
    ]
    while (faults.length > 0) await faults.splice(random.uint32() % faults.length, 1)[0]()
  }
  await stopWriting()

  // The consumers must also have seen the last duplicate.
  await expect.poll(() => rowsOf('select 1 from fenbu_event'), RECOVERY).toEqual([])
  const stored = await withAdmin(
    async (admin) => (await messageCount(admin, 'keyed')) + (await messageCount(admin, 'plain')),
  )
  await expect.poll(() => withAdmin(consumedCount), RECOVERY).toBeGreaterThanOrEqual(stored)

  expect(await rowsOf('select key, n from committed except all select key, n from effects'), 'lost').toEqual(
    [],
  )
  expect(
    await rowsOf('select key, n from effects except all select key, n from committed'),
    'repeated or rolled back',
  ).toEqual([])
  const withPrevious =
    'select *, lag(n) over (partition by key order by at) as previous from effects where key is not null'
  expect(await rowsOf(`select * from (${withPrevious}) as e where previous > n`), 'reordered').toEqual([])

  const committed = (await rowsOf('select 1 from committed')).length
  console.info(`${committed} committed events, ${stored} messages`)
  expect(stored, 'the faults have caused duplicates').toBeGreaterThan(committed)
})

/** Uses a new client each time, which has no connection to a broker that was killed. */
async function withAdmin(action) {
  const admin = kafkaClient(kafka.brokers).admin()
  await admin.connect()
  return action(admin).finally(() => admin.disconnect())
}

async function consumedCount(admin) {
  const topics = await admin.fetchOffsets({ groupId: 'effects' })
  return topics.flatMap(({ partitions }) => partitions).reduce((sum, { offset }) => sum + Number(offset), 0)
}

/** Kills the leader of a partition, and restarts it when another broker has taken over. */
async function killLeader(id) {
  const partition = async () => {
    const { topics } = await withAdmin((admin) => admin.fetchTopicMetadata({ topics: ['keyed'] }))
    return topics[0].partitions.find(({ partitionId }) => partitionId === id)
  }
  const { leader } = await partition()
  await kafka.kill(leader)
  await expect.poll(async () => (await partition()).leader, RECOVERY).not.toBe(leader)

  await kafka.start(leader)
  await expect.poll(async () => (await partition()).isr, RECOVERY).toHaveLength(3)
}

async function startProcess(settings) {
  let child: ChildProcess
  const nextMessage = () =>
    new Promise((resolve, reject) => {
      const ended = () => reject(new Error(`the ${settings.role} has ended`))
      child.once('exit', ended).once('message', () => resolve(child.off('exit', ended)))
    })
  const start = () => {
    child = fork('test/outbox/kafka-process.mjs', [JSON.stringify(settings)], { execArgv: [] })
    return nextMessage()
  }
  onTestFinished(() => void child.kill('SIGKILL'))
  await start()

  return {
    /** A relay dies with a request in flight, and a consumer during its commit. */
    async killAtWork() {
      child.send('kill')
      expect(await once(child, 'exit')).toEqual([null, 'SIGKILL'])
      await start()
    },
    loseAcknowledgement() {
      child.send('acknowledgement')
      return nextMessage()
    },
  }
}

/** Stores numbered events, and rolls back one transaction in ten. Returns the function that stops it. */
async function startWriter(pool) {
  // A closed outbox only stores events, so this producer is never used.
  const producer = kafkaClient(kafka.brokers).producer()
  const keyed = kafkaTopic(producer, 'keyed', { ordered: true })
  const plain = kafkaTopic(producer, 'plain')
  const outbox = await openOutbox(pool, { service: 'shop', topics: [keyed, plain] })
  await outbox.close()

  const random = seededRandom(firstSeed + 1)
  const tx = await pool.connect()
  let isStopped = false
  async function write() {
    for (let first = 0; !isStopped; first += 5) {
      await tx.query('begin')
      for (let n = first; n < first + 5; n++) {
        const key = random.uint32() % 4 === 0 ? undefined : `key-${random.uint32() % KEYS}`
        await tx.query('insert into committed values ($1, $2)', [key, n])
        await outbox.publish(tx, key ? keyed : plain, { key, n }, { key })
      }
      await tx.query(random.uint32() % 10 === 0 ? 'rollback' : 'commit')
      // The pause limits the rate, so that the consumers keep up.
      await sleep(random.uint32() % 200)
    }
  }

  const writing = write().finally(() => tx.release())
  const stop = () => {
    isStopped = true
    return writing
  }
  onTestFinished(stop)
  return stop
}
