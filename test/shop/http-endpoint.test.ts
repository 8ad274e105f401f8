import { EventEmitter } from 'node:events'
import type { ServerResponse } from 'node:http'
import { afterEach, expect, test, vi } from 'vitest'
import { HttpEndpoint } from '../../examples/shop/src/gateway/http-endpoint.ts'
import { Feed } from '../../examples/shop/src/page/feed.ts'

afterEach(() => {
  vi.restoreAllMocks()
  vi.useRealTimers()
})

test('an invalid response header fails only its own request', async () => {
  const logged = vi.spyOn(console, 'error').mockImplementation(() => undefined)
  const endpoint = new HttpEndpoint(async (_request, { pathname }) => ({
    status: 200,
    body: {},
    headers: { 'x-served-by': decodeURIComponent(pathname.slice(1)) },
  }))
  const url = `http://127.0.0.1:${await endpoint.listen(0)}`
  await expect(fetch(`${url}/键盘`)).rejects.toMatchObject({ cause: { code: 'UND_ERR_SOCKET' } })
  expect(logged).toHaveBeenCalledOnce()
  expect((await fetch(`${url}/order-1`)).headers.get('x-served-by')).toBe('order-1')
  await endpoint.drain()
})

test('a slow viewer gets the newest state once, when its buffer drains', () => {
  vi.useFakeTimers()
  let state = 0
  const feed = new Feed(
    () => state++,
    () => undefined,
  )
  const write = vi.fn()
  const viewer = Object.assign(new EventEmitter(), { write, writableNeedDrain: true })
  feed.reply.stream!(viewer as unknown as ServerResponse)
  write.mockClear()
  vi.advanceTimersByTime(60_000)
  expect(write).not.toHaveBeenCalled()
  viewer.emit('drain')
  expect(write.mock.calls).toEqual([[`data: ${state - 1}\n\n`]])
  viewer.emit('close')
})
