import { Writable } from 'node:stream'
import { expect, it } from 'vitest'
import { openRedis, redisScript } from '../../../src/platform/engines/redis/index.ts'

it('writes a lone Redis command at once, and the further ones of a tick together and in order', async () => {
  const writes: string[][] = []
  const replies: (() => void)[] = []
  const stream = new Writable({
    writev(chunks, done) {
      writes.push(chunks.map(({ chunk }) => `${chunk}`))
      done()
    },
  })
  const evalsha = (_sha1: string, _keys: number, argument: string) => {
    stream.write(argument)
    return new Promise<void>((resolve) => replies.push(resolve))
  }
  const engine = await openRedis({ stream, evalsha } as never)
  const numbers = Array.from({ length: 20 }, (_, at) => `${at}`)
  const calls = numbers.map((number) => engine.run(redisScript(''), [], [number]))
  await new Promise(setImmediate)
  expect(writes).toEqual([['0'], numbers.slice(1, 17), numbers.slice(17)])
  expect(stream.writableCorked).toBe(0)
  for (const reply of replies) reply()
  await Promise.all(calls)
  await engine.close()
})
