import { beforeAll, describe, it } from 'vitest'
import type { MessageHandler } from '../../../src/mq/index.ts'
import { defaultBuild } from '../../interop/conda.ts'
import { type ClientScene, RESTART_MS_MAX } from './scene.ts'

/** The part of the client's contract on the broker's consumer timeout. */
export function describeConsumerTimeout(name: string, scene: ClientScene): void {
  const { open, fresh, expect } = scene

  describe(`${name}: a consumer timeout`, () => {
    beforeAll(() => scene.broker.setConsumerTimeout(1_000), RESTART_MS_MAX)

    // RabbitMQ has the argument since 3.12.
    if (name !== 'RabbitMQ' || defaultBuild === 'conda')
      it('does not end a handler whose queue has a longer x-consumer-timeout', async () => {
        const mq = open({ drainTimeoutMs: 0 })
        const start = async (args): Promise<AbortSignal> => {
          const queue = mq.queue(fresh(), { arguments: args })
          await queue.send('x')
          return new Promise(
            (started) =>
              void queue.consume((_, { signal }) => new Promise(() => started(signal)), { onDead() {} }),
          )
        }
        const patient = await start({ 'x-consumer-timeout': 3_600_000 })
        const usual = await start({})
        await expect.poll(() => usual.aborted).toBe(true)
        expect(patient.aborted).toBe(false)
      })

    it.concurrent.each([
      ['heeds its signal', [10], ['long#1', 'long#2', 'short#1']],
      ['never returns', [], ['long#1', 'short#1']],
    ])('counts as an attempt of a handler that %s', async (how, retryDelaysMs, expected) => {
      const queue = open({ drainTimeoutMs: 0 }).queue<string>(fresh())
      for (const body of ['long', 'short']) await queue.send(body)
      const [begun, dead] = [new Set<string>(), [] as unknown[]]
      let longRuns = 0
      const handle: MessageHandler<string> = async (body, { attempt, signal }) => {
        begun.add(`${body}#${attempt}`)
        if (body === 'short') return
        longRuns++
        await new Promise((_resolve, reject) => {
          if (how === 'heeds its signal') signal.addEventListener('abort', () => reject(signal.reason))
        })
      }
      // A retry must not wait behind a prefetched message: a timeout that is spent waiting is charged to no handler.
      const prefetch = retryDelaysMs.length === 0 ? 2 : 1
      await queue.consume(handle, { prefetch, retryDelaysMs, onDead: (error) => void dead.push(error) })
      await expect.poll(() => dead).toMatchObject([{ code: 'MQ_CONSUMER_TIMEOUT' }])
      await expect.poll(() => [...begun].sort()).toEqual(expected)
      expect(longRuns).toBe(retryDelaysMs.length + 1)
    })
  })
}
