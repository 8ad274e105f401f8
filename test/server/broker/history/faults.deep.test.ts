// Senders, outbox relays, consumers and `fenbu mq move` run as processes under seeded faults, and `checker.ts` reads their
// history. The seed fixes the messages and the faults, but not the timing; a run that fails keeps its history.
import { appendFileSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { expect, it, onTestFinished } from 'vitest'
import { below, between, pick, seededRandom } from '../../../../sim/simulator/index.ts'
import { firstSeed } from '../../../effort.ts'
import { startRealRabbitMq } from '../../../interop/real-rabbitmq.ts'
import { sharedPostgres } from '../../../interop/shared-engines.ts'
import { fenbu } from '../../../tools/cli/command-line.ts'
import { startServerProcess } from '../../coordination/server-process.ts'
import { Actor } from './actor.ts'
import { checkHistory } from './checker.ts'

const WORKER = join(import.meta.dirname, 'worker.mjs')
const CLI = join(import.meta.dirname, '../../../../dist/cli/main.js')
const CONSUMED = ['steps', 'limited', 'moved', 'reminders', 'changes:audit', 'notices:audit']
const RETRY_DELAY_MS = 300
/** Longer than the heartbeat timeout of 3 s at most, and than a relay's lease of 5 s. */
const OUTAGE_MS = { consumer: 4_000, producer: 5_500 }
const PATIENT = { timeout: 120_000, interval: 100 }

const BROKERS = {
  fenbu: () => startServerProcess({ program: join(import.meta.dirname, '../broker-process.mjs') }),
  // By default it repeats the transfer of a delayed message three minutes after a crash.
  RabbitMQ: () =>
    startRealRabbitMq(
      false,
      'conda',
      undefined,
      '-rabbit dead_letter_worker_publisher_confirm_timeout 10000',
    ),
}

it.each(Object.keys(BROKERS))(
  `order, flags and delays hold on %s, and nothing confirmed is lost (FENBU_SEED=${firstSeed})`,
  async (name) => {
    const [broker, { url: database }] = await Promise.all([BROKERS[name](), sharedPostgres()])
    onTestFinished(() => broker.stop())
    const folder = mkdtempSync(join(tmpdir(), 'fenbu-mq-history-'))
    const history = join(folder, 'history.jsonl')
    const record = (type, process) =>
      appendFileSync(history, `${JSON.stringify({ type, process, atMs: Date.now() })}\n`)
    const read = () => readFileSync(history, 'utf8').split('\n').slice(0, -1).map(JSON.parse)
    const open = async (label, argsOf) => {
      const actor = await Actor.open({ label, brokerPort: broker.port, argsOf, record })
      onTestFinished(() => actor.close())
      return actor
    }
    const replicated = firstSeed % 2 === 1
    // A restart of RabbitMQ cuts a classic queue to its `maxLength`, as losses.deep.test.ts shows.
    const replicatesLimited = replicated || name === 'RabbitMQ'
    const settings = {
      seed: firstSeed,
      database,
      history,
      replicated,
      replicatesLimited,
      retryDelayMs: RETRY_DELAY_MS,
    }
    const startTwo = async (role) => {
      const actors = []
      for (const label of [`${role}-a`, `${role}-b`]) {
        const actor = await open(label, (name, url) => [
          WORKER,
          JSON.stringify({ ...settings, role, name, url }),
        ])
        actor.start()
        actors.push(actor)
      }
      for (const actor of actors) await printed(actor, 'ready')
      return actors
    }
    // A delayed event needs its subscription.
    const consumers = await startTwo('consumer')
    const producers = await startTwo('producer')
    const random = seededRandom(`mq history ${firstSeed}`)
    const moves = random.split('moves')
    const mover = await open('move', (_, url) => [
      ...[CLI, 'mq', 'move', 'backlog', 'moved', '--url', url, '--timeout-ms', '3000'],
      ...pick(moves, [['--rate', '40'], ['--rate', '60', '--limit', '25'], []]),
    ])

    let isOver = false
    onTestFinished(() => {
      isOver = true
    })
    /** Injects each fault at least once, in random order. */
    const inject = async (random, faults) => {
      const left = []
      for (let injected = 0; injected < faults.length || !isOver; injected++) {
        if (left.length === 0) left.push(...faults)
        await left.splice(below(random, left.length), 1)[0](random)
        await delay(between(random, 300, 1_200))
      }
    }
    const fillQueues = async () => {
      for (const consumer of consumers) consumer.command('pause')
      await delay(3_000)
      for (const consumer of consumers) consumer.command('resume')
    }
    const killBroker = async (random) => {
      await delay(between(random, 8_000, 16_000))
      record('broker-kill', 'test')
      await broker.kill()
      await broker.start()
      await delay(12_000)
      isOver = true
    }
    await Promise.all([
      inject(random.split('producers'), workerFaults(producers, OUTAGE_MS.producer)),
      inject(random.split('consumers'), [...workerFaults(consumers, OUTAGE_MS.consumer), fillQueues]),
      inject(random.split('mover'), moveFaults(mover)),
      killBroker(random.split('broker')),
    ])

    for (const worker of [...producers, ...consumers]) worker.command('finish')
    for (const worker of [...producers, ...consumers]) await printed(worker, 'finished')
    const url = `amqp://127.0.0.1:${broker.port}`
    const lost = async () => {
      // Either command fails on a full target, and is run again.
      await fenbu('mq', 'move', 'backlog', 'moved', '--url', url)
      for (const queue of CONSUMED) await fenbu('mq', 'replay', queue, '--url', url)
      return checkHistory(read(), RETRY_DELAY_MS).filter(({ rule }) => rule === 'loss')
    }
    await expect.poll(lost, { timeout: 60_000, interval: 1_500, message: history }).toEqual([])
    const entries = read()
    expect(checkHistory(entries, RETRY_DELAY_MS), history).toEqual([])

    const counts = countsOf(entries)
    console.log(`${name}, seed ${firstSeed}, replicated: ${replicated}: ${JSON.stringify(counts)}`)
    for (const [what, count] of Object.entries(counts)) expect(count, what).toBeGreaterThan(0)
    rmSync(folder, { recursive: true })
  },
  600_000,
)

/** Fails with the output if the process has exited. */
async function printed(actor, word) {
  await expect.poll(() => actor.output.includes(`${word}\n`) || !actor.isRunning, PATIENT).toBe(true)
  expect(actor.isRunning, actor.output).toBe(true)
}

function workerFaults(workers, outageMs) {
  const restart = async (worker) => {
    expect(worker.isRunning, worker.output).toBe(true)
    await worker.kill()
    worker.start()
    await printed(worker, 'ready')
  }
  return [
    restart,
    (worker) => worker.stall(outageMs),
    (worker) => worker.partition(outageMs),
    (worker) => worker.reset(),
    (worker) => worker.deliverLate(),
  ].map((fault) => (random) => fault(pick(random, workers)))
}

/** Each runs the command once. */
function moveFaults(mover) {
  return [
    () => {},
    () => mover.kill(),
    () => mover.stall(OUTAGE_MS.consumer),
    () => mover.reset(),
    () => mover.deliverLate(),
  ].map((fault) => async (random) => {
    mover.start()
    await expect.poll(() => mover.isConnected || !mover.isRunning, { ...PATIENT, interval: 20 }).toBe(true)
    await delay(between(random, 100, 500))
    await fault()
    await mover.exited
    await delay(1_000)
  })
}

/** The cases that a run must contain to prove anything. */
function countsOf(entries) {
  const count = (type, test = (_entry) => true) =>
    entries.filter((entry) => entry.type === type && test(entry)).length
  const confirmedIn = (queue) => count('confirmed', ({ id }) => id.startsWith(`${queue}/`))
  return {
    ...Object.fromEntries(
      ['steps', 'limited', 'backlog', 'reminders', 'changes', 'notices'].map((queue) => [
        queue,
        confirmedIn(queue),
      ]),
    ),
    refused: count('failed', ({ code }) => code === 'MQ_NOT_TAKEN'),
    retries: count('start', ({ attempt }) => attempt > 1),
    copies: count('start', ({ isCopy }) => isCopy),
    redeliveries: count(
      'start',
      ({ redelivered, isCopy, attempt }) => redelivered && !isCopy && attempt === 1,
    ),
    dead: count('dead'),
  }
}
