import { getHeapStatistics } from 'node:v8'
import { expect, it } from 'vitest'
import { startServer } from '../../src/server/index.ts'
import { logged } from './logged.ts'

const HALF = Math.floor(getHeapStatistics().heap_size_limit / 2)

it.each([
  ['warns of a data limit above half of its heap', { kv: { maxBytes: HALF + 1 } }, 1],
  ['does not warn of a lower limit', { kv: { maxBytes: HALF } }, 0],
  ['without data sets does not warn', { kv: { maxBytes: HALF + 1 }, only: ['coordination'] }, 0],
])('a server %s', async (_, options, count) => {
  const warnings = logged('warning')
  const server = await startServer({ temporary: true, port: 0, ...options })
  await server.close()
  const named = warnings.filter(({ problem }) => /--max-data-bytes.*--max-old-space-size/.test(problem))
  expect(named).toHaveLength(count)
})

it('a server warns of a limit of objects that its heap cannot hold', async () => {
  const warnings = logged('warning')
  const server = await startServer({ temporary: true, port: 0, mq: { maxObjects: Math.floor(HALF / 500) } })
  await server.close()
  expect(warnings.filter(({ problem }) => /--amqp-max-objects to \d+/.test(problem))).toHaveLength(1)
})
