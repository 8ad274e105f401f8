import { expect, it, vi } from 'vitest'
import { openRedis, redisScript } from '../../../src/platform/engines/redis/index.ts'

const SCRIPT = redisScript('')
const REASON = new Error('the caller has left')

it('does not send a Redis command whose signal has already aborted', async () => {
  const evalsha = vi.fn(async () => 1)
  const engine = await openRedis({ evalsha } as never)

  await expect(engine.run(SCRIPT, [], [], { signal: AbortSignal.abort(REASON) })).rejects.toBe(REASON)
  expect(evalsha).not.toHaveBeenCalled()
  await engine.close()
})

it('keeps the client and does not resend a Redis command that fails after its signal has aborted', async () => {
  const failures: ((error: Error) => void)[] = []
  const evalsha = vi.fn(async () => 1)
  evalsha.mockImplementationOnce(() => new Promise((_, reject) => failures.push(reject)))
  const engine = await openRedis({ evalsha } as never)
  const caller = new AbortController()
  const call = engine.run(SCRIPT, [], [], { signal: caller.signal })
  caller.abort(REASON)
  await expect(call).rejects.toBe(REASON)

  // A command that is still awaited is sent again on a new client after this error.
  failures[0]!(new Error("Stream isn't writeable and enableOfflineQueue options is false"))
  await new Promise(setImmediate)
  expect(await engine.run(SCRIPT, [], [])).toBe(1)
  expect(evalsha).toHaveBeenCalledTimes(2)
  await engine.close()
})

it('does not send the text of a script that Redis lacks after its signal has aborted', async () => {
  const client = { evalsha: () => Promise.reject(new Error('NOSCRIPT')), eval: vi.fn(async () => 1) }
  const engine = await openRedis(client as never)
  const caller = new AbortController()
  const call = engine.run(SCRIPT, [], ['aborted'], { signal: caller.signal })
  caller.abort(REASON)
  await expect(call).rejects.toBe(REASON)

  await engine.run(SCRIPT, [], ['awaited'])
  expect(client.eval.mock.calls).toEqual([['', 0, 'awaited']])
  await engine.close()
})
