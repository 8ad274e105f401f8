import { expect, it } from 'vitest'
import { keepQuerying } from '../../../src/platform/engines/consul/blocking-query.ts'
import { virtualTaskWorld } from '../../task-world.ts'

it('a blocking query of Consul resets an index that goes backwards or follows a failure, and raises 0 to 1', async () => {
  const replies = [7n, 7n, 9n, 4n, 4n, new Error('down'), 4n, 0n, 0n, 0n]
  const { world, reports, reporter, until } = virtualTaskWorld()
  const [sent, reported] = [[], []]
  const query = async (parameters) => {
    sent.push(Number(new URLSearchParams(parameters).get('index')))
    const reply = replies.shift()
    if (replies.length === 0) task.finish()
    if (reply instanceof Error) throw reply
    return reply
  }
  const task = keepQuerying(query, (index) => reported.push(index), reporter, world)
  await until(10_000)
  expect(reports).toEqual(['125: down', '625: recovered'])
  expect(sent).toEqual([0, 7, 7, 9, 0, 4, 0, 4, 0, 1])
  expect(reported).toEqual([7n, 9n, undefined, 4n, undefined, undefined, 1n])
})
