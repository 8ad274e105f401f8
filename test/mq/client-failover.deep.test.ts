import { expect, it, onTestFinished } from 'vitest'
import { connect } from '../../src/mq/index.ts'
import { startRealRabbitMqCluster } from '../interop/real-rabbitmq.ts'
import { startBrokerCluster } from '../server/broker/cluster-broker.ts'

const WAIT = { timeout: 120_000 }
const KEYS = ['a', 'b', 'c', 'd', 'e', 'f']
const ROUNDS = 40

interface Cluster {
  /** Of the node that fails. It leads the queues that are declared through it. */
  readonly firstUrl: string
  readonly url: string
  failFirst(): Promise<void>
}

async function rabbitMq(): Promise<Cluster> {
  const nodes = await startRealRabbitMqCluster()
  onTestFinished(async () => {
    for (const node of nodes.toReversed()) await node.stop()
  })
  const hosts = nodes.map(({ port }) => `127.0.0.1:${port}`)
  return { firstUrl: `amqp://${hosts[0]}`, url: `amqp://${hosts.join()}`, failFirst: nodes[0]!.kill }
}

async function fenbu(): Promise<Cluster> {
  const cluster = await startBrokerCluster()
  onTestFinished(() => cluster.stop())
  const leader = await cluster.leader()
  return {
    firstUrl: `amqp://${cluster.addresses[leader]}`,
    url: cluster.url,
    failFirst: () => cluster.stopMember(leader),
  }
}

it.each([
  ['RabbitMQ 4 is killed', rabbitMq],
  ['fenbu stops', fenbu],
])(
  'order, delays, retries, subscriptions and dead letters survive when the leader of %s',
  { timeout: 600_000 },
  async (_, start) => {
    const cluster = await start()
    const open = (url: string) => {
      const mq = connect(url, { sendTimeoutMs: WAIT.timeout, drainTimeoutMs: 1_000 })
      onTestFinished(() => mq.close())
      const replicated = true
      return {
        mq,
        steps: mq.queue<number>('steps', { replicated, ordered: true, partitions: 4 }),
        jobs: mq.queue<string>('jobs', { replicated }),
        events: mq.topic<string>('events', { replicated }),
      }
    }

    // Everything that the first node stores for later.
    const first = open(cluster.firstUrl)
    await (await first.events.subscribe('s', () => {})).close()
    await first.events.publish('event')
    const failing = await first.jobs.consume(() => Promise.reject(new Error('no')), {
      retryDelaysMs: [],
      onDead() {},
    })
    await first.jobs.send('dead')
    await expect.poll(() => first.mq.status.consumers[0]!.dead, WAIT).toBe(1)
    await failing.close()
    const retrying = await first.jobs.consume(() => Promise.reject(new Error('no')), {
      retryDelaysMs: [15_000],
    })
    await first.jobs.send('retried')
    await expect.poll(() => first.mq.status.consumers[0]!.retried, WAIT).toBe(1)
    await retrying.close()
    const dueMs = Date.now() + 15_000
    await first.jobs.send('delayed', { at: new Date(dueMs) })

    const [next, faults] = [new Map(KEYS.map((key) => [key, 0])), [] as string[]]
    const [sender, other] = [open(cluster.url), open(cluster.url)]
    for (const { steps } of [first, other])
      await steps.consume(async (n, { key, redelivered }) => {
        const expected = next.get(key!)!
        if (n > expected || (n < expected && !redelivered)) faults.push(`${key}: ${n} instead of ${expected}`)
        await new Promise(setImmediate)
        next.set(key!, Math.max(n + 1, next.get(key!)!))
      })
    let failed: Promise<void> | undefined
    for (let n = 0; n < ROUNDS; n++) {
      const sent = Promise.all(KEYS.map((key) => sender.steps.send(n, { key })))
      if (n === ROUNDS / 2) failed = cluster.failFirst()
      await sent
    }
    await failed
    await expect.poll(() => [...new Set(next.values())], WAIT).toEqual([ROUNDS])
    expect(faults).toEqual([])

    const seen = new Set<string>()
    const note = (body: string) => void seen.add(body === 'delayed' && Date.now() < dueMs ? 'early' : body)
    await other.jobs.consume(note)
    await other.events.subscribe('s', note)
    await other.mq.queue<string>('jobs.dead', { replicated: true }).consume(note)
    await expect.poll(() => [...seen].sort(), WAIT).toEqual(['dead', 'delayed', 'event', 'retried'])
  },
)
