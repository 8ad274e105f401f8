import { afterAll, describe, expect, it } from 'vitest'
import { seededRandom } from '../../../sim/simulator/index.ts'
import { effort } from '../../effort.ts'
import { SimulatedServer } from './simulated-server.ts'

const FIRST_SEED = Number(process.env['FENBU_SEED'] ?? 1)
const SEEDS = Math.ceil(4 * effort)
const LIVES = 4
const PERSISTENT = { deliveryMode: 2 } as const

describe('a message broker that stops, is killed, or whose machine loses power', () => {
  const found = { snapshots: 0, pages: 0 }
  afterAll(() => {
    expect(found.snapshots, 'snapshots that were read').toBeGreaterThan(0)
    expect(found.pages, 'pages that were read').toBeGreaterThan(0)
  })

  it.each(Array.from({ length: SEEDS }, (_, i) => FIRST_SEED + i))(
    'has all that it confirmed, from its log, its snapshots and its pages (FENBU_SEED=%i)',
    async (seed) => {
      const random = seededRandom(`mq simulation ${seed}`)
      const server = new SimulatedServer(String(seed))
      const confirmed = new Set<string>()
      const acknowledged = new Set<string>()
      const handedOut = new Set<string>()
      const asked: string[] = []
      for (let life = 0; life < LIVES; life++) {
        await server.start()
        const client = await server.connect()
        const channel = await server.until(client.channel())
        await server.until(channel.call('queue.declare', { queue: 'q', durable: true }))
        await server.until(channel.call('confirm.select'))
        let last = 0
        for (let burst = random.uint32() % 8; burst >= 0; burst--) {
          const from = asked.length
          for (let i = 0; i < 60; i++) {
            const name = `${asked.length} `
            asked.push(name.trim())
            channel.publish('', 'q', name.padEnd(random.uint32() % 4000, '.'), PERSISTENT)
          }
          // The last burst before a restart may be lost.
          if (burst === 0 && random.uint32() % 2 === 0) break
          const goal = last + 60
          while (last < goal) last = (await server.until(channel.next('basic.ack'))).deliveryTag
          for (const name of asked.slice(from)) confirmed.add(name)
        }
        for (let taken = random.uint32() % 300; taken > 0; taken--) {
          const got = await server.until(channel.get('q', false))
          if (got === undefined) break
          const name = nameOf(got.body)
          if (handedOut.has(name)) expect(got.fields['redelivered'], `${name} comes again`).toBe(true)
          handedOut.add(name)
          if (random.uint32() % 8 === 0) continue
          acknowledged.add(name)
          channel.send('basic.ack', { deliveryTag: got.fields['deliveryTag'] as number })
        }
        const end = random.uint32() % 3
        if (end === 0) server.powerCut()
        else if (end === 1) server.kill()
        else {
          await client.close()
          await server.stop()
        }
      }
      await server.start()
      const channel = await server.until((await server.connect()).channel())
      const left: string[] = []
      for (let got = await server.until(channel.get('q')); got; got = await server.until(channel.get('q')))
        left.push(nameOf(got.body))
      expect(server.failures).toEqual([])
      found.snapshots += server.found.snapshots
      found.pages += server.found.pages
      expect(left.map(Number)).toEqual([...new Set(left)].map(Number).sort((a, b) => a - b))
      const there = new Set(left)
      expect([...confirmed].filter((name) => !there.has(name) && !acknowledged.has(name))).toEqual([])
      expect(left.filter((name) => !asked.includes(name))).toEqual([])
    },
    60_000,
  )
})

function nameOf(body: string): string {
  return body.split(' ')[0]!
}

it('a broker whose sync fails closes the connection, and sends no nack for a message that may be stored', async () => {
  const server = new SimulatedServer('failed sync')
  await server.start()
  const channel = await server.until((await server.connect()).channel())
  await server.until(channel.call('queue.declare', { queue: 'q', durable: true }))
  await server.until(channel.call('confirm.select'))

  server.disk.fault = (operation) => (operation.includes('sync') ? 'error' : 'none')
  channel.publish('', 'q', 'in doubt', PERSISTENT)
  await expect(server.until(channel.confirmed())).rejects.toMatchObject({ replyCode: 320 })
  server.kill()
})
