import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { expect, it, onTestFinished } from 'vitest'
import { connect } from '../../../src/mq/index.ts'
import { CLI } from '../../built-package.ts'
import { startEmbeddedBroker } from '../../server/broker/embedded-broker.ts'
import { fenbu } from './command-line.ts'

const MESSAGES = 5_000

it.each([
  ['move', 'old', 'work'],
  ['replay', 'work'],
])('fenbu mq %s loses nothing to kill -9, and flags what it may have copied twice', async (...command) => {
  const broker = await startEmbeddedBroker()
  const url = `amqp://127.0.0.1:${broker.port}`
  const mq = connect(url)
  onTestFinished(() => mq.close().then(broker.stop))
  const source = mq.queue(command[0] === 'move' ? 'old' : 'work.dead')
  await Promise.all(Array.from({ length: MESSAGES }, (_, n) => source.send(n)))
  const args = ['mq', ...command, '--url', url]
  const [seen, unflagged] = [new Set<number>(), [] as number[]]
  let kill = (): void => {}
  await mq.queue<number>('work').consume(
    (n, { redelivered }) => {
      if (seen.has(n) && !redelivered) unflagged.push(n)
      if (seen.add(n).size >= 100) kill()
    },
    { prefetch: 500 },
  )
  const child = spawn(process.execPath, [CLI, ...args, '--rate', '500'], { stdio: 'ignore' })
  kill = () => void child.kill('SIGKILL')
  expect(await once(child, 'exit')).toEqual([null, 'SIGKILL'])
  expect(seen.size).toBeLessThan(MESSAGES)
  const channel = await mq.channel()
  await expect
    .poll(() => channel.call('queue.declare', { queue: source.name, passive: true }))
    .toMatchObject({ consumerCount: 0 })
  await fenbu(...args)
  await expect.poll(() => seen.size).toBe(MESSAGES)
  expect(unflagged).toEqual([])
})
