import { describe, it, vi } from 'vitest'
import { nonRetryable, retryAfter } from '../../../src/mq/index.ts'
import { gate } from '../../rpc/fixture.ts'
import type { ClientScene } from './scene.ts'

/** A delay that no test outlasts. */
const NEVER_MS = 600_000
const KINDS = ['a queue', 'an ordered queue', 'batches', 'a subscription']

/** The part of the client's contract on a handler that controls its attempt, and on messages that expire in a consumer. */
export function describeAttempts(name: string, scene: ClientScene): void {
  const { open, fresh, take, expect, onTestFinished } = scene

  /** Starts a consumer of that kind, whose `handle` gets single messages. */
  async function start(kind, handle, options) {
    const [mq, name, dead] = [open(), fresh(), []]
    const all = { ...options, onDead: (error) => void dead.push(error) }
    if (kind === 'a subscription') {
      const topic = mq.topic(name)
      const { queue } = await topic.subscribe('s', handle, all)
      return { dead, deadLetters: mq.queue(`${queue}.dead`), send: (body, more) => topic.publish(body, more) }
    }
    const ordered = kind === 'an ordered queue'
    const queue = mq.queue(name, ordered ? { ordered, partitions: 1 } : {})
    await (kind === 'batches'
      ? queue.consumeBatches(([body], [context]) => handle(body, context), { ...all, batchSize: 1 })
      : queue.consume(handle, all))
    const send = (body, more) => queue.send(body, { ...(ordered && { key: 'k' }), ...more })
    return { dead, deadLetters: mq.queue(`${name}.dead`), send }
  }

  describe.concurrent.each(KINDS)(`${name}: the handler of %s`, (kind) => {
    it('sets the next delay with retryAfter, and ends the retries with nonRetryable', async () => {
      const [attempts, error] = [[], new Error('no such order')]
      const handle = (_, { attempt }) => {
        attempts.push(attempt)
        throw attempt === 1 ? retryAfter(20, new Error('busy')) : nonRetryable(error)
      }
      const { dead, deadLetters, send } = await start(kind, handle, { retryDelaysMs: [NEVER_MS, 10, 10] })
      await send('x')
      await expect.poll(() => dead).toHaveLength(1)
      expect(dead[0]).toBe(error)
      expect(attempts).toEqual([1, 2])
      expect(await take(deadLetters, 1)).toEqual(['x'])
    })

    it('fails its attempt at handlerTimeoutMs, although it returns when its signal aborts', async () => {
      const reasons = []
      const handle = async (_, { signal }) => {
        await new Promise((resolve) => signal.addEventListener('abort', resolve))
        reasons.push(signal.reason.code)
      }
      const { dead, send } = await start(kind, handle, { retryDelaysMs: [10], handlerTimeoutMs: 20 })
      await send('x')
      await expect.poll(() => dead).toMatchObject([{ code: 'MQ_HANDLER_TIMEOUT' }])
      expect(reasons).toEqual(['MQ_HANDLER_TIMEOUT', 'MQ_HANDLER_TIMEOUT'])
    })
  })

  describe(`${name}: a message that expires in the prefetch buffer`, () => {
    it('is dead-lettered, and not handled', async () => {
      const [seen, hold] = [[], gate()]
      const handle = (body) => seen.push(body) && hold.opened
      const { dead, send } = await start('a queue', handle, { prefetch: 3 })
      await send('slow')
      await send('expiring', { expiresMs: 1_000 })
      const expiredMs = Date.now() + 1_000
      await send('last')
      await expect.poll(() => Date.now()).toBeGreaterThan(expiredMs)
      hold.open()
      await expect.poll(() => seen).toEqual(['slow', 'last'])
      expect(dead).toMatchObject([{ code: 'MQ_MESSAGE_EXPIRED' }])
    })
  })

  describe(`${name}: a requester`, () => {
    it.each(['NOT_FOUND', 404])(
      'gets a nonRetryable failure without retries, with its code %s',
      async (code) => {
        const queue = open().queue(fresh())
        const fail = vi.fn(() =>
          Promise.reject(nonRetryable(Object.assign(new Error('no such item'), { code }))),
        )
        await queue.consume(fail, { retryDelaysMs: [10], onDead() {} })
        await expect(queue.request('item')).rejects.toMatchObject({
          code: 'MQ_REQUEST_FAILED',
          message: 'Error: no such item',
          cause: { code },
        })
        expect(fail).toHaveBeenCalledTimes(1)
      },
    )

    it('learns that the reply cannot be encoded, and the handler does not run again', async () => {
      const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
      onTestFinished(() => warn.mockRestore())
      const mq = open()
      const queue = mq.queue(fresh())
      const handle = vi.fn(() => 1n)
      await queue.consume(handle, { retryDelaysMs: [10] })
      await expect(queue.request('item')).rejects.toMatchObject({
        code: 'MQ_REQUEST_FAILED',
        cause: { code: 'MQ_BODY_INVALID' },
      })
      expect(mq.status.consumers[0]).toMatchObject({ handled: 1, retried: 0, dead: 0 })
      expect(handle).toHaveBeenCalledTimes(1)
      expect(warn).toHaveBeenCalledWith(expect.stringContaining('reply was not sent'), expect.anything())
    })
  })
}
