import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { seededRandom } from '../../../sim/simulator/index.ts'
import { effort, firstSeed } from '../../effort.ts'
import { startServerProcess } from '../coordination/server-process.ts'
import { type Channel, Client } from './client.ts'

const ROUNDS = Math.ceil(6 * effort)
const LIMIT_MS = 240_000 + ROUNDS * 10_000
/** Confirmed in a round before the broker may be killed. */
const CONFIRMED_MIN = 300
const IN_FLIGHT = 100
const PERSISTENT = { deliveryMode: 2 } as const

describe(`a message broker that is killed (FENBU_SEED=${firstSeed})`, () => {
  it('delivers every message that it confirmed, in order, and marks those that may come twice', {
    timeout: LIMIT_MS,
  }, async () => {
    const random = seededRandom(`mq crash ${firstSeed}`)
    const broker = await startServerProcess({ program: join(import.meta.dirname, 'broker-process.mjs') })
    onTestFinished(() => broker.stop())
    const ledger = new Ledger()
    for (let round = 0; round < ROUNDS; round++) {
      const clients = [await Client.open(broker.port), await Client.open(broker.port)] as const
      const [publishing, consuming] = [await clients[0].channel(), await clients[1].channel()]
      await publishing.call('queue.declare', { queue: 'orders', durable: true })
      const over = Promise.all([ledger.publish(publishing), ledger.consume(consuming, true)])
      const before = ledger.confirmed
      while (ledger.confirmed < before + CONFIRMED_MIN) await passed(1)
      await passed(random.uint32() % 100)
      await broker.kill()
      for (const client of clients) await client.close()
      await over
      await broker.start()
    }
    const client = await Client.open(broker.port)
    onTestFinished(() => client.close())
    const channel = await client.channel()
    void ledger.consume(channel, false)
    await expect.poll(() => ledger.missing()).toEqual([])
    await expect.poll(() => channel.count('orders')).toBe(0)
  })
})

/** The messages that were published, confirmed and delivered, across all restarts. */
class Ledger {
  confirmed = 0
  #next = 1
  readonly #confirmed: number[] = []
  readonly #delivered = new Set<number>()
  /** Delivered and not acknowledged: they must come again. */
  readonly #owed = new Set<number>()
  #last = 0

  async publish(channel: Channel): Promise<void> {
    await channel.call('confirm.select')
    const first = this.#next
    let upTo = 0
    try {
      for (;;) {
        while (this.#next - first - upTo < IN_FLIGHT)
          channel.publish('', 'orders', `${this.#next++}`, PERSISTENT)
        const { deliveryTag } = await channel.next('basic.ack')
        while (upTo < deliveryTag) this.#confirmed.push(first + upTo++)
        this.confirmed = this.#confirmed.length
      }
    } catch {
      // It was killed. What was not confirmed may be there or not.
    }
  }

  /** Every third message is not acknowledged the first time, if `isForgetful`. */
  async consume(channel: Channel, isForgetful: boolean): Promise<void> {
    try {
      await channel.call('basic.consume', { queue: 'orders' })
      for (;;) {
        const { body, fields } = await channel.message()
        const number = Number(body)
        if (number >= this.#next) throw new Error(`${number} was never published`)
        if (this.#delivered.has(number)) expect(fields['redelivered'], `${number} comes again`).toBe(true)
        else if (!fields['redelivered']) {
          expect(number, 'messages keep their order').toBeGreaterThan(this.#last)
          this.#last = number
        }
        if (isForgetful && number % 3 === 0 && !this.#delivered.has(number)) this.#owed.add(number)
        else {
          this.#owed.delete(number)
          channel.send('basic.ack', { deliveryTag: fields['deliveryTag'] as number })
        }
        this.#delivered.add(number)
      }
    } catch (error) {
      if (!/closed/.test(String(error))) throw error
    }
  }

  missing(): number[] {
    return this.#confirmed.filter((number) => !this.#delivered.has(number) || this.#owed.has(number))
  }
}

function passed(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms))
}
