import { once } from 'node:events'
import { createServer } from 'node:http'
import { expect, it, onTestFinished } from 'vitest'
import { queueProblems } from '../../../src/tools/inspect/index.ts'
import { listQueues, QueueMonitor } from '../../../src/tools/inspect/queues/index.ts'

const RUNNING = { name: 'a', state: 'running', messages_ready: 40, messages_unacknowledged: 0, consumers: 1 }
const QUORUM = { ...RUNNING, type: 'quorum', members: ['x', 'y', 'z'] }

/** Lists queues from a management API that, like RabbitMQ's, sends only the requested columns. */
async function listed(...queues) {
  const server = createServer(({ url }, response) => {
    const columns = new URLSearchParams(url.split('?')[1]).get('columns').split(',')
    response.end(JSON.stringify(queues, columns))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close())
  return await listQueues(`http://127.0.0.1:${server.address().port}`, '/', { timeoutMs: 60_000 })
}

it.each([
  ['down', { name: 'a', state: 'down' }],
  ['crashed', { name: 'a', state: 'crashed', messages_ready: '', messages_unacknowledged: '', online: '' }],
  ['stopped', { name: 'a', state: 'stopped' }],
  ['minority', { ...QUORUM, state: 'minority', online: ['x'], consumers: 0 }],
  ['minority', { ...QUORUM, online: ['x'] }],
])('reports a queue as %s: %j', async (state, queue) => {
  const watched = new QueueMonitor().record(await listed(queue), 0)
  expect(watched[0].row).toMatchObject({ outage: { part: 'a', state }, ready: 0, consumers: null })
  expect(queueProblems(watched)).toMatchObject([{ code: 'queue-unavailable', severity: 'critical', state }])
})

it('names an unavailable dead-letter queue, and accepts a queue that has lost one of three replicas', async () => {
  const groups = await listed({ ...QUORUM, online: ['x', 'y'] }, { name: 'a.dead', state: 'down' })
  expect(groups[0].row).toMatchObject({ ready: 40, consumers: 1 })
  expect(queueProblems(new QueueMonitor().record(groups, 0))).toMatchObject([{ queue: 'a', part: 'a.dead' }])
})

it('keeps an outage out of the trend and the plot', async () => {
  const [up, down] = [await listed(RUNNING), await listed({ name: 'a', state: 'down' })]
  const monitor = new QueueMonitor()
  const polls = [down, up, down, up].map((groups, at) => {
    const [queue] = monitor.record(groups, 2_000 * at)
    return [queue.row.growth, monitor.historyOf(queue).ready]
  })
  expect(polls).toEqual([
    [undefined, []],
    [undefined, [40]],
    [undefined, [40]],
    [0, [40, 40]],
  ])
})
