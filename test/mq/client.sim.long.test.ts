import { afterAll, describe, expect, it } from 'vitest'
import {
  below,
  chance,
  type LinkWatcher,
  pick,
  seededRandom,
  type VirtualLink,
} from '../../sim/simulator/index.ts'
import type { MqClient } from '../../src/mq/index.ts'
import { effort } from '../effort.ts'
import { VirtualBroker } from './virtual-broker.ts'

/** Counts of events that must occur at least once, or the tests would pass vacuously. */
const seen = { resent: 0, redelivered: 0, retried: 0 }

/** The sends and deliveries that an application observed on one queue. */
class History {
  readonly confirmed = new Set<string>()
  /** By message: the `redelivered` flag of each delivery. */
  readonly handled = new Map<string, boolean[]>()
  /** Messages whose handler returned. */
  readonly done = new Set<string>()

  async send(mq: MqClient, name: string): Promise<void> {
    try {
      await mq.queue<string>('work').send(name)
      this.confirmed.add(name)
    } catch (error) {
      expect(error).toMatchObject({ code: 'MQ_UNCONFIRMED' })
    }
  }

  begun(name: string, isMarked: boolean): void {
    this.handled.set(name, [...(this.handled.get(name) ?? []), isMarked])
  }

  get isComplete(): boolean {
    return [...this.confirmed].every((name) => this.done.has(name))
  }

  check(label: string): void {
    expect(
      [...this.confirmed].filter((name) => !this.done.has(name)),
      `${label}: lost`,
    ).toEqual([])
    const twiceNew = [...this.handled].filter(([, marks]) => marks.filter((isMarked) => !isMarked).length > 1)
    expect(twiceNew, `${label}: delivered twice without the flag`).toEqual([])
    for (const marks of this.handled.values()) seen.redelivered += marks.length - 1
  }
}

describe('a connection that is lost at any moment', () => {
  it('loses no confirmed message, and every duplicate is flagged', async () => {
    const moments = await runWithBreakAt(0, 'sent')
    expect(moments).toBeGreaterThan(30)
    for (let moment = 1; moment <= moments; moment++)
      for (const how of ['sent', 'arrived'] as const) await runWithBreakAt(moment, how)
  }, 300_000)
})

/**
 * Sends, handles, retries and acknowledges messages. The connection breaks once, at the network chunk with that number:
 * when the chunk is written (`sent`) or received (`arrived`). Returns the number of chunks.
 */
async function runWithBreakAt(moment: number, how: 'sent' | 'arrived'): Promise<number> {
  let chunks = 0
  const watch = (link: VirtualLink): LinkWatcher => {
    const count = (): void => {
      if (++chunks === moment) link.reset()
    }
    const watcher = { sent: () => {}, arrived: () => {}, [how]: count }
    return { toServer: watcher, toClient: watcher }
  }
  const broker = new VirtualBroker('every moment', { watch })
  await broker.start()
  const mq = broker.client()
  const history = new History()
  await broker.until(
    (async () => {
      await history.send(mq, 'early')
      await mq.queue<string>('work').consume(
        async (name, { redelivered, attempt }) => {
          history.begun(name, redelivered)
          await broker.pause(5)
          if (name === 'odd' && attempt === 1) throw new Error('not yet')
          history.done.add(name)
        },
        { concurrency: 2, retryDelaysMs: [10] },
      )
      await Promise.all(['a', 'b', 'odd'].map((name) => history.send(mq, name)))
      await history.send(mq, 'late')
      while (!history.isComplete) await broker.pause(10)
      // Lets duplicates arrive.
      await broker.pause(100)
      note(mq)
      await mq.close()
    })(),
  )
  history.check(`the connection broke when chunk ${moment} ${how}`)
  return chunks
}

const FIRST_SEED = Number(process.env['FENBU_SEED'] ?? 1)
const SEEDS = Math.ceil(12 * effort)
const MESSAGES = 60

describe('clients of a broker that loses connections, processes and power', () => {
  afterAll(() => {
    for (const [what, count] of Object.entries(seen)) expect(count, what).toBeGreaterThan(0)
  })

  it.each(Array.from({ length: SEEDS }, (_, at) => FIRST_SEED + at))(
    'handle every confirmed message, and every duplicate is flagged (FENBU_SEED=%i)',
    async (seed) => {
      const random = seededRandom(`mq client ${seed}`)
      const broker = new VirtualBroker(String(seed), {
        nature: () => ({
          delayMsMax: pick(random, [0.5, 5, 30]),
          capacityBytes: pick(random, [512, 2 ** 20]),
          splitting: pick(random, [0, 0.5]),
        }),
      })
      await broker.start()
      const options = { heartbeatSeconds: 1, sendTimeoutMs: 20_000 }
      const clients = [broker.client(options), broker.client(options)]
      const history = new History()
      const consume = (mq: MqClient): Promise<unknown> =>
        mq.queue<string>('work').consume(
          async (name, { redelivered }) => {
            history.begun(name, redelivered)
            await broker.pause(below(random, 50))
            if (chance(random, 0.1)) throw new Error('not yet')
            history.done.add(name)
          },
          { concurrency: 1 + below(random, 4), prefetch: 8, retryDelaysMs: Array(10).fill(20) },
        )
      const injectFaults = async (): Promise<void> => {
        for (let fault = 0; fault < 6; fault++) {
          await broker.pause(below(random, 600))
          const link = pick(random, broker.network.links)
          const what = below(random, 4)
          if (what < 2) link.reset()
          else if (what === 2) link.swallow()
          else {
            broker.crash(pick(random, ['kill', 'powerCut']))
            await broker.start()
          }
        }
      }
      const names = Array.from({ length: MESSAGES }, (_, at) => `${at}`)
      const work = names.map(async (name) => {
        await broker.pause(below(random, 2_000))
        await history.send(pick(random, clients), name)
      })
      await broker.until(Promise.all([...clients.map(consume), injectFaults(), ...work]))
      await broker.until(
        (async () => {
          while (!history.isComplete) await broker.pause(100)
          await broker.pause(3_000)
          for (const mq of clients) note(mq)
          await Promise.all(clients.map((mq) => mq.close()))
        })(),
      )
      history.check(`seed ${seed}`)
      expect(history.confirmed.size).toBeGreaterThan(MESSAGES / 2)
    },
  )
})

function note({ status }: MqClient): void {
  expect(status.sending.messages).toBe(0)
  seen.resent += status.sending.resent
  for (const { retried } of status.consumers) seen.retried += retried
}
