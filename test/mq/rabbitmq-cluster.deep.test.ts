import { setTimeout as sleep } from 'node:timers/promises'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { connect } from '../../src/mq/index.ts'
import { FaultProxy } from '../../src/testing/index.ts'
import { RECOMMENDED_FLAGS, startRealRabbitMqCluster } from '../interop/real-rabbitmq.ts'

const RESUMED = { timeout: 15_000, interval: 100 }
const EVENTUALLY = { timeout: 120_000, interval: 200 }
const REPLICATED = { replicated: true }
const CLASSIC_QUEUES = 6

let nodes = []
beforeAll(async () => {
  nodes = await startRealRabbitMqCluster(RECOMMENDED_FLAGS)
}, 300_000)
afterAll(async () => {
  for (const node of nodes.toReversed()) await node.stop()
})

const FAULTS = {
  killed: { begin: (node) => node.kill(), end: (node) => node.start() },
  drained: { begin: (node) => node.setDrained(true), end: (node) => node.setDrained(false) },
  frozen: { begin: (node) => node.setFrozen(true), end: (node) => node.setFrozen(false) },
}

it.each(Object.keys(FAULTS))(
  'replicated queues resume and lose nothing when their leader is %s',
  { timeout: 400_000 },
  async (fault) => {
    const [observed, survivor, victim] = nodes
    // The clients start on the victim, which therefore holds their classic queues and leads their quorum queues.
    const gate = await FaultProxy.open({ host: '127.0.0.1', port: survivor.port })
    onTestFinished(() => gate.close())
    gate.refuseConnections()
    const worker = application(fault, victim.port, gate.address.port)
    const producer = application(fault, victim.port, gate.address.port)
    const { handled, orderFaults } = await startWorker(worker)
    await startRedeliveredJob(producer, worker, handled)

    const confirmed = []
    const missing = () => confirmed.filter((body) => !handled.has(body))
    const send = (queue, body, options) => queue.send(body, options).then(() => confirmed.push(body))
    const publishDelayed = async (event) => {
      await producer.events.publish(event, { delayMs: 3_000 })
      confirmed.push(`classic ${event}`, `replicated ${event}`)
    }
    expect(await producer.jobs.request('first request')).toBe('first request')
    await producer.steps.send(0, { key: 'a' })
    await publishDelayed('event before')
    await send(producer.jobs, 'delayed before', { delayMs: 3_000 })
    await send(producer.jobs, 'flaky before')
    await expect
      .poll(() => worker.mq.status.consumers.some(({ retried }) => retried > 0), EVENTUALLY)
      .toBe(true)

    // Ordered messages are in flight throughout the fault.
    let step = 0
    let isSending = true
    const sending = (async () => {
      for (; isSending; await sleep(200)) {
        const n = ++step
        await Promise.all(['a', 'd'].map((key) => producer.steps.send(n, { key })))
        confirmed.push(`a ${n}`, `d ${n}`)
      }
    })()
    sending.catch(() => undefined)
    gate.acceptConnections()
    await FAULTS[fault].begin(victim)
    try {
      for (const queue of producer.classic) queue.send('may fail').catch(() => undefined)
      await brokerRecovery(observed, [producer.jobs.name, `${fault}.steps.part.0`, `${fault}.steps.part.1`])

      const expected = ['after', 'reply', 'redelivered', `a ${step + 1}`, `d ${step + 1}`]
      const calls = Promise.allSettled([
        send(producer.jobs, 'after'),
        producer.jobs.request('request').then(() => handled.add('reply')),
      ])
      await expect.poll(() => expected.filter((body) => !handled.has(body)), RESUMED).toEqual([])
      expect(await calls).toMatchObject([{ status: 'fulfilled' }, { status: 'fulfilled' }])

      // A drained node keeps serving its classic queues.
      if (fault !== 'drained') {
        const classic = [...worker.classic.map(({ name }) => name), `${fault}.events:classic`]
        await expect.poll(() => reported(worker), RESUMED).toEqual(classic)
        await expect(producer.events.publish('partial')).rejects.toMatchObject({
          code: 'MQ_NOT_TAKEN',
          outcome: 'unknown',
        })
        confirmed.push('replicated partial')
      }
      await send(producer.jobs, 'flaky during')
      await send(producer.jobs, 'delayed during', { delayMs: 3_000 })
      await publishDelayed('event during')
      await expect.poll(() => missing().filter((body) => !body.startsWith('classic')), EVENTUALLY).toEqual([])
    } finally {
      isSending = false
      await FAULTS[fault].end(victim)
    }

    await sending
    await expect.poll(missing, EVENTUALLY).toEqual([])
    await expect.poll(() => reported(worker), EVENTUALLY).toEqual([])
    expect(orderFaults).toEqual([])
    expect(worker.mq.status.consumers.filter(({ dead }) => dead > 0)).toEqual([])
  },
)

function open(...ports) {
  const options = { heartbeatSeconds: 3, sendTimeoutMs: EVENTUALLY.timeout, drainTimeoutMs: 500 }
  const mq = connect(`amqp://${ports.map((port) => `127.0.0.1:${port}`)}`, options)
  onTestFinished(() => mq.close())
  return mq
}

function application(name, ...ports) {
  const mq = open(...ports)
  return {
    mq,
    classic: Array.from({ length: CLASSIC_QUEUES }, (_, at) => mq.queue(`${name}.classic-${at}`)),
    jobs: mq.queue(`${name}.jobs`, REPLICATED),
    reports: mq.queue(`${name}.reports`, REPLICATED),
    steps: mq.queue(`${name}.steps`, { ...REPLICATED, ordered: true, partitions: 2 }),
    events: mq.topic(`${name}.events`),
  }
}

function reported({ mq }) {
  return mq.status.consumers.filter(({ problem }) => problem).map(({ queue }) => queue)
}

/** The classic queues come first, so that the client also declares them first after a reconnect. */
async function startWorker({ classic, events, jobs, steps }) {
  const handled = new Set()
  const orderFaults = []
  for (const queue of classic) await queue.consume(() => {})
  await events.subscribe('classic', (event) => void handled.add(`classic ${event}`))
  await events.subscribe('replicated', (event) => void handled.add(`replicated ${event}`), REPLICATED)

  const runJob = (body, { attempt }) => {
    if (body.startsWith('flaky') && attempt === 1) throw new Error('busy')
    handled.add(body)
    return body
  }
  await jobs.consume(runJob, { retryDelaysMs: [3_000] })
  await steps.consume((n, { key }) => {
    if (n > 1 && !handled.has(`${key} ${n - 1}`)) orderFaults.push(`${key} ${n}`)
    handled.add(`${key} ${n}`)
  })
  return { handled, orderFaults }
}

/** Starts a job that runs until its connection is lost, and whose crash marker is on the victim. */
async function startRedeliveredJob(producer, worker, handled) {
  await producer.reports.send('redelivered')
  const channel = await producer.mq.channel()
  await channel.get(producer.reports.name)
  await channel.close()

  let runs = 0
  await worker.reports.consume(async (body, { signal }) => {
    if (++runs === 1) await sleep(600_000, undefined, { signal })
    handled.add(body)
  })
  await expect.poll(() => runs, EVENTUALLY).toBe(1)
}

/** Resolves when a raw channel finds that the metadata store takes a new queue, and that each of `queues` confirms a message. */
async function brokerRecovery({ port }, queues) {
  const mq = open(port)
  const probe = async () => {
    let confirm = () => {}
    const channel = await mq.channel({ confirmed: () => confirm(), closed: () => confirm() })
    await channel.call('queue.declare', { exclusive: true })
    await channel.call('confirm.select')
    for (const routingKey of queues) {
      await new Promise((resolve) => {
        confirm = resolve
        channel.publish({ exchange: '', routingKey }, Buffer.from('"probe"'))
      })
    }
    return channel.isOpen
  }
  await expect.poll(probe, EVENTUALLY).toBe(true)
}
