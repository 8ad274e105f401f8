import { describe, expect, it } from 'vitest'
import { seededRandom } from '../../sim/simulator/index.ts'
import { effort, firstSeed } from '../effort.ts'
import { startRealRabbitMq } from '../interop/real-rabbitmq.ts'
import { startEmbeddedBroker } from '../server/broker/embedded-broker.ts'
import { EXIT, fenbu } from '../tools/cli/command-line.ts'
import { clientScene } from './client-behaviour/scene.ts'

const range = (length) => Array.from({ length }, (_, at) => at)
const KEYS = 40
const byKey = (bodies) => range(KEYS).map((key) => bodies.filter((n) => n % KEYS === key))

describe.each([
  ['fenbu', () => startEmbeddedBroker()],
  ['RabbitMQ 3', () => startRealRabbitMq(false, 'debian')],
  ['RabbitMQ 4', () => startRealRabbitMq(false, 'conda')],
])('repeated moves from a quorum queue of %s', (_, startBroker) => {
  const scene = clientScene(startBroker)
  const { open, fresh, count, take } = scene
  const move = async (...args) => {
    const url = `amqp://127.0.0.1:${scene.broker.port}`
    const { exitCode, stdout, stderr } = await fenbu('mq', 'move', ...args, '--url', url, '--json')
    expect(exitCode, stderr).toBe(EXIT.OK)
    return JSON.parse(stdout).moved
  }

  it.each(range(Math.ceil(24 * effort)).map((at) => firstSeed + at))(
    'keep the order of each key, and lose and repeat nothing (FENBU_SEED=%i)',
    async (seed) => {
      const random = seededRandom(`${seed}`)
      const pick = (values) => values[random.uint32() % values.length]
      const client = open()
      // With a delivery limit, the command moves the messages that it skips twice to the tail.
      const from = client.queue(fresh(), {
        replicated: true,
        arguments: pick([{}, { 'x-delivery-limit': 5 }]),
      })
      await (await from.consume(() => {})).close()
      const keyed = client.queue(fresh(), { ordered: true, partitions: 1 })
      let left = range(pick([60, 499, 501, 1_000, 2_500]))
      await Promise.all(left.map((n) => keyed.send(n, { key: `${n % KEYS}`, headers: { third: n % 3 } })))
      await move(keyed.name, from.name)

      for (const _ of range(3)) {
        const [to, third, limit] = [fresh(), pick([undefined, 0, 1, 2]), pick([1, 17, 40, 300, 600])]
        const flags = ['--limit', `${limit}`, '--rate', pick([`${4 * limit}`, '100000'])]
        if (third !== undefined) flags.push('--header', `third=${third}`)
        const selected = left.filter((n) => third === undefined || n % 3 === third)
        const length = Math.min(limit, selected.length)
        expect(await move(from.name, to, '--create', 'classic', ...flags)).toBe(length)
        const moved = await take(client.queue(to), length, { prefetch: 500 })
        const expected = byKey(selected)
        for (const [key, bodies] of byKey(moved).entries())
          expect(bodies, flags.join(' ')).toEqual(expected[key].slice(0, bodies.length))
        left = left.filter((n) => !moved.includes(n))
        await expect.poll(() => count(from.name)).toBe(left.length)
      }
      // A consumer of the source would itself replace messages near the delivery limit.
      const rest = fresh()
      await move(from.name, rest, '--create', 'classic')
      expect(byKey(await take(client.queue(rest), left.length, { prefetch: 500 }))).toEqual(byKey(left))
    },
  )
})
