import { describe, it, vi } from 'vitest'
import { FenbuError, nonRetryable } from '../../../src/mq/index.ts'
import type { ClientScene } from './scene.ts'

/** The part of the client's contract on requests and replies. */
export function describeRequests(name: string, scene: ClientScene): void {
  const { open, fresh, expect } = scene

  describe.concurrent(`${name}: a request`, () => {
    it('resolves with what the handler returns', async () => {
      const name = fresh()
      await open()
        .queue<number, number>(name)
        .consume((n) => n * 2, { concurrency: 4 })
      const queue = open().queue<number, number>(name)
      expect(await Promise.all([1, 2, 3].map((n) => queue.request(n)))).toEqual([2, 4, 6])
    })

    it('rejects with the error of the handler, or when no reply arrives', async () => {
      const queue = open().queue<number, number>(fresh())
      // On a slow machine the timeout can come before the broker's confirm.
      const unanswered = (timeoutMs: number): Promise<number> =>
        queue
          .request(1, { timeoutMs })
          .catch((error) =>
            error.code === 'MQ_UNCONFIRMED' ? unanswered(2 * timeoutMs) : Promise.reject(error),
          )
      await expect(unanswered(100)).rejects.toMatchObject({ code: 'MQ_REPLY_TIMEOUT', outcome: 'unknown' })
      const fail = (): never => {
        throw new Error('no such order')
      }
      await queue.consume(fail, { retryDelaysMs: [], onDead: () => {} })
      await expect(queue.request(1)).rejects.toMatchObject({
        code: 'MQ_REQUEST_FAILED',
        outcome: 'executed',
      })
    })

    const ENGINE_TEXT = 'connect ECONNREFUSED db.internal:5432'
    const lockError = new FenbuError('LOCK_UNREACHABLE', 'not-executed', ENGINE_TEXT)
    it.each([
      ['a driver', Object.assign(new Error(ENGINE_TEXT), { code: 'ECONNREFUSED' }), 'ECONNREFUSED'],
      ['fenbu', lockError, 'LOCK_UNREACHABLE'],
      ['fenbu in nonRetryable', nonRetryable(lockError), 'LOCK_UNREACHABLE'],
    ])('gets only the code and the message id for an error of %s', async (_kind, thrown, code) => {
      const queue = open().queue(fresh())
      const onDead = vi.fn()
      await queue.consume(() => Promise.reject(thrown), { retryDelaysMs: [], onDead })
      const error = await queue.request(1).catch((error) => error)
      const [logged, { messageId }] = onDead.mock.calls[0]
      expect(logged.message).toBe(ENGINE_TEXT)
      expect(error).toMatchObject({ message: expect.stringContaining(messageId), cause: { code } })
      expect(error.message + error.cause.message).not.toContain('db.internal')
    })

    it("gets the message of an error with the application's own code", async () => {
      const queue = open().queue(fresh())
      const soldOut = new FenbuError('SHOP_SOLD_OUT', 'not-executed', 'none left')
      await queue.consume(() => Promise.reject(soldOut), { retryDelaysMs: [], onDead() {} })
      await expect(queue.request(1)).rejects.toMatchObject({ message: 'SHOP_SOLD_OUT: none left' })
    })
  })
}
