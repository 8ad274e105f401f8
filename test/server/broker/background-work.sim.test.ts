import { expect, it, onTestFinished } from 'vitest'
import { seededRandom, VirtualTime } from '../../../sim/simulator/index.ts'
import { useLogger } from '../../../src/platform/telemetry/index.ts'
import { DiskMonitor } from '../../../src/server/broker/disk-monitor.ts'
import { scriptedBroker } from '../../mq/scripted-broker.ts'
import { VirtualBroker } from '../../mq/virtual-broker.ts'

it('a consumer whose subscription gets no answer reports that, and subscribes on a new connection', async () => {
  const broker = new VirtualBroker('unanswered')
  const consumes = []
  broker.listen(
    scriptedBroker({
      'basic.consume': (peer, channel) => {
        if (consumes.push({ peer, channel }) === 2) return
        peer.send(channel, 'basic.consume-ok', { consumerTag: 'fenbu' })
      },
    }),
  )
  const mq = broker.client({ heartbeatSeconds: 0 })
  await broker.until(mq.queue('q').consume(() => {}))
  const [{ peer, channel }] = consumes
  peer.send(channel, 'basic.cancel', { consumerTag: 'fenbu', noWait: true })
  const { time } = broker.server
  const runUntil = (isMet) => time.run(() => new Promise(setImmediate), 1_000, isMet)
  const problem = () => mq.status.consumers[0].problem
  await runUntil(() => problem()?.includes('no answer'))
  expect(problem()).toMatch(/queue "q": a request of the consumer got no answer: .* 300000 ms/)
  await runUntil(() => problem() === undefined)
  expect([problem(), consumes.map((one) => one.peer === peer)]).toEqual([undefined, [true, true, false]])
  await broker.until(mq.close())
})

it('the disk monitor logs a measurement that hangs, starts no second one, and goes on when it ends', async () => {
  const events = []
  const record = (_message, { event }) => events.push(event)
  onTestFinished(useLogger({ info: record, warn: record, error: record }))
  const time = new VirtualTime()
  const run = (isMet) => time.run(() => new Promise(setImmediate), 100, isMet)
  const answers = []
  const files = { freeBytes: () => new Promise((resolve) => answers.push(resolve)), fullPath: String }
  const monitor = new DiskMonitor({
    world: { clock: time.clock, timers: time.timers, random: seededRandom('disk'), files },
    folder: 'mq',
    reserveBytes: 1_000,
    pendingBytes: () => 0,
    measured: () => {},
    failed: (error) => expect.unreachable(String(error)),
  })
  monitor.wrote(1_000)
  await run(() => events.length > 0)
  expect([events, answers.length]).toEqual([['task.failed'], 1])
  answers[0](0)
  await run(() => answers.length === 2)
  expect(monitor.shortage).toMatchObject({ freeBytes: 0 })
  answers[1](2_000)
  await run(() => false)
  expect([events, monitor.shortage]).toEqual([['task.failed', 'task.recovered'], undefined])
  await monitor.close()
})
