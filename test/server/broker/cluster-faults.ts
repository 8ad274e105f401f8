// Three server processes under load from amqplib, while their leader or a follower is killed, frozen or cut off.
import type { Socket } from 'node:net'
import { setTimeout as delay } from 'node:timers/promises'
import { expect, onTestFinished } from 'vitest'
import { thirdPartyPackage } from '../../interop/third-party.ts'
import { ClusterProcesses } from '../cluster/processes/cluster-processes.ts'
import { proxiedHosts } from '../cluster/processes/proxied-hosts.ts'

export const FAULTS = ['kill', 'stop', 'cut'].flatMap((kind) =>
  ['leader', 'follower'].map((victim) => ({ kind, victim })),
)

/** Unconfirmed messages of one publisher, and its delay between two batches. */
const WINDOW = 40
const BATCH_MS = 20
const BODY_BYTES = 1024
/** Messages that must be confirmed, and delivered, during and after each fault. */
const PROGRESS = 100

/**
 * The leader may notice a dead consumer only after it has reconnected. Without a single active consumer, the new connection
 * would then get later messages while the old one still holds earlier ones, as on any AMQP broker.
 */
const QUEUE_OPTIONS = { durable: true, arguments: { 'x-single-active-consumer': true } }

/** One queue with one publisher and one consumer. Each moves to the next member when its connection ends. */
class Flow {
  readonly confirmed = new Set<number>()
  /** The numbers in the order of their first delivery. */
  readonly delivered = new Set<number>()
  /**
   * Confirmed and not yet delivered. Computing it from a million numbers at each poll would block the event loop for longer
   * than the heartbeat, so that the consumers could never drain their queues.
   */
  readonly missing = new Set<number>()
  readonly violations: string[] = []
  duplicates = 0
  isPublishing = true
  isConsuming = true
  readonly #amqplib
  readonly #addresses
  readonly #queue
  #published = 0

  constructor(amqplib, addresses, queue) {
    this.#amqplib = amqplib
    this.#addresses = addresses
    this.#queue = queue
  }

  /** Never sends a number twice, so every duplicate is the broker's. */
  publish(member) {
    return this.#reconnecting(
      member,
      () => this.isPublishing,
      async (channel, isOpen) => {
        let inFlight = 0
        while (isOpen()) {
          for (; inFlight < WINDOW; inFlight++) {
            const number = ++this.#published
            const body = Buffer.from(`${number}`.padEnd(BODY_BYTES))
            channel.sendToQueue(this.#queue, body, { persistent: true }, (error) => {
              inFlight--
              if (!error) this.#confirm(number)
              else if (/nacked/.test(error.message)) this.violations.push(`${number} got a nack`)
            })
          }
          await delay(BATCH_MS)
        }
      },
    )
  }

  consume(member) {
    return this.#reconnecting(
      member,
      () => this.isConsuming,
      async (channel, isOpen) => {
        await channel.prefetch(WINDOW)
        await channel.consume(this.#queue, (message) => {
          if (!isOpen()) return
          const number = Number(message.content.toString())
          if (this.delivered.has(number)) {
            this.duplicates++
            if (!message.fields.redelivered) this.violations.push(`${number} came again without the flag`)
          }
          this.delivered.add(number)
          this.missing.delete(number)
          channel.ack(message)
        })
        while (isOpen()) await delay(BATCH_MS)
      },
    )
  }

  #confirm(number) {
    this.confirmed.add(number)
    if (!this.delivered.has(number)) this.missing.add(number)
  }

  /** An unconfirmed message may arrive at any time, for example from a relay that was frozen. */
  get reordered() {
    const numbers = [...this.delivered].filter((number) => this.confirmed.has(number))
    return numbers.filter((number, at) => at > 0 && number < numbers[at - 1])
  }

  async #reconnecting(first, goesOn, work) {
    for (let member = first; goesOn(); member++) {
      const url = `amqp://${this.#addresses[member % this.#addresses.length]}?heartbeat=1`
      let socket: Socket | undefined
      let isOpen = true
      const ended = () => {
        isOpen = false
      }
      try {
        const connection = await this.#amqplib.connect(url, { timeout: 2_000, noDelay: true })
        socket = connection.connection.stream
        connection.on('error', ended).on('close', ended)
        const channel = await connection.createConfirmChannel()
        channel.on('error', ({ message }) => this.violations.push(message)).on('close', ended)
        await channel.assertQueue(this.#queue, QUEUE_OPTIONS)
        await work(channel, () => isOpen && goesOn())
      } catch {
        // The member is down, or has no leader.
        await delay(BATCH_MS)
      }
      ended()
      // The error makes amqplib close its channels and stop its heartbeats.
      socket?.destroy(new Error('the test closes the connection'))
    }
  }
}

/** Injects the faults in sequence, and checks that no confirmed message is lost, reordered or repeated without a flag. */
export async function survivesFaults(faults, consensus = 'raft') {
  const amqplib = await thirdPartyPackage('amqplib')
  const hosts = await proxiedHosts(3)
  const cluster = await ClusterProcesses.start(hosts, [
    '--amqp-memory-bytes',
    '65536',
    '--consensus',
    consensus,
  ])
  const flows = [0, 1, 2].map((number) => new Flow(amqplib, hosts.listening, `flow-${number}`))
  const running = flows.flatMap((flow, number) => [flow.publish(number), flow.consume(number + 1)])
  onTestFinished(async () => {
    for (const flow of flows) Object.assign(flow, { isPublishing: false, isConsuming: false })
    await cluster.close()
    await Promise.all(running)
  })
  const counts = () => flows.flatMap(({ confirmed, delivered }) => [confirmed.size, delivered.size])
  const progress = async (when) => {
    const before = counts()
    await expect
      .poll(() => Math.min(...counts().map((count, at) => count - before[at])), { message: when })
      .toBeGreaterThanOrEqual(PROGRESS)
  }

  await progress('at the start')
  for (const [round, { kind, victim }] of faults.entries()) {
    if (round > 0 && round % 10 === 0) console.log(`${round} rounds are done`)
    const leader = await cluster.leader('mq')
    const member = victim === 'leader' ? leader : (leader + 1 + (round % 2)) % 3
    const heal = await inject(cluster, kind, member)
    // Twice, since the first messages may have been in flight before the fault.
    await progress(`round ${round}, after the ${kind} of the ${victim}`)
    await progress(`round ${round}, during the ${kind} of the ${victim}`)
    await heal()
    const { commitIndex } = await cluster.group(await cluster.leader('mq'), 'mq')
    await expect
      .poll(async () => (await cluster.group(member, 'mq'))?.appliedIndex)
      .toBeGreaterThanOrEqual(commitIndex)
    expect(flows.flatMap(({ violations }) => violations)).toEqual([])
  }

  for (const flow of flows) flow.isPublishing = false
  await Promise.all(running.filter((_, at) => at % 2 === 0))
  await expect.poll(() => flows.flatMap(({ missing }) => [...missing]), { interval: 200 }).toEqual([])
  expect(flows.flatMap(({ reordered }) => reordered)).toEqual([])
  expect(flows.flatMap(({ violations }) => violations)).toEqual([])
  expect(
    [0, 1, 2].filter((member) => !cluster.isUp(member)),
    cluster.said.join('\n'),
  ).toEqual([])
  const sum = (count) => flows.reduce((total, flow) => total + count(flow), 0)
  return {
    confirmed: sum(({ confirmed }) => confirmed.size),
    duplicates: sum(({ duplicates }) => duplicates),
  }
}

/** Returns the function that ends the fault. */
async function inject(cluster, kind, member) {
  if (kind === 'kill') {
    await cluster.kill(member)
    return () => cluster.start(member)
  }
  if (kind === 'stop') {
    cluster.signal(member, 'SIGSTOP')
    return () => cluster.signal(member, 'SIGCONT')
  }
  for (const other of [0, 1, 2].filter((one) => one !== member)) {
    cluster.places.cut(member, other)
    cluster.places.cut(other, member)
  }
  return () => cluster.places.heal()
}
