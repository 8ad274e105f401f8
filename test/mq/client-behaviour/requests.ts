import { describe, expect, it } from 'vitest'
import type { ClientScene } from './scene.ts'

/** The part of the client's contract on requests and replies. */
export function describeRequests(name: string, scene: ClientScene): void {
  const { open, fresh } = scene

  describe(`${name}: a request`, () => {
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
        message: expect.stringContaining('no such order'),
      })
    })
  })
}
