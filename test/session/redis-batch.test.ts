import { expect, test } from 'vitest'
import { engineError } from '../../src/platform/engines/index.ts'
import { batched } from '../../src/session/backends/redis-batch.ts'

/** Reads `keys` in one iteration. `serve` stands for the server. */
function readerOn(serve) {
  const sent = []
  const read = batched(async (keys) => {
    sent.push(keys.join())
    return serve(keys)
  })
  return { sent, readAll: (...keys) => Promise.all(keys.map(read)) }
}

test('a key that a proxy looked for on the shard of the first key is read again alone', async () => {
  const { sent, readAll } = readerOn((keys) => keys.map((key) => (key % 2 === keys[0] % 2 ? key : undefined)))
  expect(await readAll(1, 2, 3)).toEqual([1, 2, 3])
  expect(sent).toEqual(['1,2,3', '2'])
})

test('after a refused batch, every call runs alone', async () => {
  const { sent, readAll } = readerOn((keys) => {
    if (keys.length > 1) throw engineError('ENGINE_REFUSED', 'CROSSSLOT')
    return keys
  })
  expect([await readAll(1, 2), await readAll(3, 4)].flat()).toEqual([1, 2, 3, 4])
  expect(sent).toEqual(['1,2', '1', '2', '3', '4'])
})

test('a batch that a full store refuses runs alone, and later calls are batched again', async () => {
  const { sent, readAll } = readerOn((keys) => {
    if (sent.length === 1) throw engineError('ENGINE_REFUSED', 'OOM command not allowed')
    return keys
  })
  expect([await readAll(1, 2), await readAll(3, 4)].flat()).toEqual([1, 2, 3, 4])
  expect(sent).toEqual(['1,2', '1', '2', '3,4'])
})

test('a batch without an answer fails its calls, and is not repeated', async () => {
  const { sent, readAll } = readerOn(() => Promise.reject(engineError('ENGINE_UNREACHABLE', 'no answer')))
  await expect(readAll(1, 2)).rejects.toMatchObject({ code: 'ENGINE_UNREACHABLE' })
  expect(sent).toEqual(['1,2'])
})
