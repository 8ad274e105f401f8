import { randomUUID } from 'node:crypto'
import { expect, it, onTestFinished } from 'vitest'
import { connect, nonRetryable, retryAfter } from '../../src/mq/index.ts'
import { sharedRabbitMq } from '../interop/shared-engines.ts'
import { startEmbeddedBroker } from '../server/broker/embedded-broker.ts'
import { fenbu } from '../tools/cli/command-line.ts'
import { emittedWarnings } from './emitted-warnings.ts'

const WAIT = { timeout: 60_000 }

export function open(url) {
  const mq = connect(url, { drainTimeoutMs: 1_000 })
  onTestFinished(() => mq.close())
  return mq
}

/** Starts the consumers of an application that uses each kind of queue. */
async function startApplication(mq, instance = '') {
  const seen = new Set()
  const handler =
    (label) =>
    (body, { attempt }) => {
      if (body === 'invalid') throw nonRetryable(new Error('invalid'))
      if (body === 'flaky' && attempt === 1) throw new Error('busy')
      if (body === 'throttled' && attempt === 1) throw retryAfter(5, new Error('throttled'))
      seen.add(`${label} ${body}`)
      return body
    }
  const options = { retryDelaysMs: [10], onDead: () => void seen.add('dead') }
  const jobs = mq.queue('jobs (eu)', { replicated: true })
  const events = mq.topic('created', { exchange: 'shop' })
  const steps = mq.topic('steps', { ordered: true, partitions: 2 })

  const consumer = await jobs.consume(handler('job'), options)
  await events.subscribe('mailer', handler('mailer'), options)
  await events.subscribe(`cache-${instance}`, handler('cache'), { ...options, expiresMs: 60_000 })
  await steps.subscribe('ledger', handler('step'), options)
  return { seen, jobs, events, steps, consumer }
}

/** Prints the definitions of that application from a broker of its own. */
export async function printDefinitions(options) {
  const broker = await startEmbeddedBroker()
  onTestFinished(() => broker.stop())
  const mq = open(`amqp://127.0.0.1:${broker.port}`)
  const { jobs, events, steps } = await startApplication(mq)
  return mq.definitions({
    ...options,
    sendsTo: [{ to: jobs, delayMs: 2_000 }, { to: events, delayMs: 1 }, steps],
  })
}

/** Runs it as the user of the imported definitions. */
export async function runUnderDefinitions(url) {
  const warnings = emittedWarnings()
  const mq = open(url)
  const { seen, jobs, events, steps, consumer } = await startApplication(mq, 'host-7')

  await consumer.pause()
  await jobs.send('redelivered')
  const channel = await mq.channel()
  expect(await channel.get(jobs.name)).toBeDefined()
  await expect(channel.call('queue.delete', { queue: jobs.name })).rejects.toMatchObject({
    code: 'MQ_ACCESS_REFUSED',
  })
  await consumer.resume()

  await jobs.send('delayed', { delayMs: 1 })
  await events.publish('flaky', { delayMs: 1 })
  for (const body of ['flaky', 'throttled', 'invalid']) await jobs.send(body)
  await steps.publish('flaky', { key: 'k' })
  expect(await jobs.request('request')).toBe('request')
  const ofJobs = ['delayed', 'flaky', 'redelivered', 'request', 'throttled'].map((body) => `job ${body}`)
  await expect
    .poll(() => [...seen].sort(), WAIT)
    .toEqual(['cache flaky', 'dead', ...ofJobs, 'mailer flaky', 'step flaky'])

  expect(mq.status.consumers.filter(({ problem }) => problem)).toEqual([])
  expect(warnings.filter(({ type }) => ['FenbuConsumer', 'FenbuSubscription'].includes(type))).toEqual([])
  expect(warnings.filter(({ problem }) => problem.includes('queue "jobs (eu)",'))).toMatchObject([
    { type: 'FenbuTopology', problem: expect.stringContaining('options are unchecked') },
  ])
  await events.publish('invalid')
  const command = (...args) => fenbu('mq', ...args, '--url', url)
  await expect.poll(() => command('get', 'created:mailer.dead')).toMatchObject({ stdout: '"invalid"\n' })
  await expect
    .poll(() => command('replay', 'created:mailer'))
    .toMatchObject({ stdout: '1 message(s) replayed\n' })

  const repartitioned = open(url).topic('steps', { ordered: true, partitions: 4 })
  await expect(repartitioned.subscribe('ledger', () => {})).rejects.toMatchObject({
    code: 'MQ_PARTITIONS_MISMATCH',
  })
  await expect(mq.queue('unlisted').send(1)).rejects.toMatchObject({ code: 'MQ_ACCESS_REFUSED' })
}

/** The client under the permissions and limits of a managed RabbitMQ. Returns the function that creates a plan. */
export function describeManagedPlan(build) {
  /** Creates a virtual host and a user of the same name. */
  async function plan() {
    const { port, managementPort } = await sharedRabbitMq(build)
    const api = async (method, path, body) => {
      const headers = { authorization: `Basic ${btoa('guest:guest')}`, 'content-type': 'application/json' }
      const response = await fetch(`http://127.0.0.1:${managementPort}/api/${path}`, {
        method,
        headers,
        body: JSON.stringify(body),
      })
      expect(response.ok, await response.text()).toBe(true)
    }
    const name = randomUUID()
    await api('PUT', `vhosts/${name}`, {})
    await api('PUT', `users/${name}`, { password: 'secret', tags: '' })
    await api('PUT', `permissions/${name}/${name}`, { configure: '.*', write: '.*', read: '.*' })
    onTestFinished(() => api('DELETE', `vhosts/${name}`).then(() => api('DELETE', `users/${name}`)))
    return { api, name, url: `amqp://${name}:secret@127.0.0.1:${port}/${name}` }
  }

  it('an application runs under the definitions that it has printed', async () => {
    const { api, name, url } = await plan()
    await api('POST', 'definitions', await printDefinitions({ user: name, virtualHost: name }))
    await runUnderDefinitions(url)
  })

  it('a message keeps its attempts at the queue limit, which the problem names', async () => {
    const { api, name, url } = await plan()
    await api('PUT', `vhost-limits/${name}/max-queues`, { value: 2 })
    const mq = open(url)
    // With this option the dead-letter queue exists, and would accept the message.
    const jobs = mq.queue('jobs', { keepExpired: true })
    await jobs.consume((_, { attempt }) => attempt > 1 || Promise.reject(new Error('busy')), {
      retryDelaysMs: [1],
    })
    await jobs.send(1)
    await expect.poll(() => mq.status.consumers[0].problem, WAIT).toMatch(/max-queues.*\(2\)/)

    await api('PUT', `vhost-limits/${name}/max-queues`, { value: 3 })
    await expect
      .poll(() => mq.status.consumers[0], WAIT)
      .toMatchObject({ handled: 1, dead: 0, problem: undefined })
  })

  it('a redelivered message is retried although its crash marker has taken the last free queue', async () => {
    const { api, name, url } = await plan()
    await api('PUT', `vhost-limits/${name}/max-queues`, { value: 2 })
    const mq = open(url)
    await mq.queue('jobs').send(1)
    const channel = await mq.channel()
    await channel.get('jobs')
    await channel.close()

    await mq
      .queue('jobs')
      .consume((_, { attempt }) => attempt > 1 || Promise.reject(new Error('busy')), { retryDelaysMs: [1] })
    await expect.poll(() => mq.status.consumers[0], WAIT).toMatchObject({ handled: 1, dead: 0 })
  })

  return plan
}
