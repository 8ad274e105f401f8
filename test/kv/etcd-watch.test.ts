import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { base64 } from '../../src/kv/etcd/keys.ts'
import { watchDataSet } from '../../src/kv/etcd/watch.ts'
import { engineError } from '../../src/platform/engines/index.ts'

/** A watch after version 4 on an engine whose streams the test drives. */
function watching() {
  const streams = []
  const call = vi.fn(async () => ({}))
  const watch = (_keys, from, listener, keepsIdleStream) => {
    const send = (revision, value = '1') =>
      listener([
        { kv: { key: base64('/fenbu/kv/1/s/a'), value: base64(value), mod_revision: `${revision}` } },
      ])
    const stream = { from, listener, send, keepsIdleStream, stop: vi.fn() }
    streams.push(stream)
    return stream.stop
  }
  const stop = new AbortController()
  onTestFinished(() => stop.abort())
  const options = { name: 's', prefix: '', afterVersion: 4, signal: stop.signal, onVersion() {} }
  const batches = watchDataSet({ watch, call }, options)[Symbol.asyncIterator]()
  const next = async () => (await batches.next()).value.map(({ version }) => version)
  const first = next()
  streams[0].send(5)
  return { streams, call, stop, next, first }
}

describe('the watch of a data set on etcd', () => {
  it('keeps its stream while the consumer works, until the signal aborts', async () => {
    const { streams, stop, next, first } = watching()
    expect(await first).toEqual([5])
    streams[0].send(6)
    streams[0].send(7)
    expect(await next()).toEqual([6, 7])
    expect(streams[0].stop).not.toHaveBeenCalled()
    stop.abort()
    expect(streams[0].stop).toHaveBeenCalledOnce()
  })

  it('closes its stream when the buffer is full, and continues once the consumer has caught up', async () => {
    const { streams, next, first } = watching()
    await first
    streams[0].send(6, 'x'.repeat(16 * 2 ** 20))
    expect(streams[0].stop).toHaveBeenCalledOnce()
    expect(await next()).toEqual([6])
    const later = next()
    streams[1].send(9)
    expect([streams[1].from, await later]).toEqual([7n, [9]])
  })

  it('delivers the buffered changes before it fails for a compaction', async () => {
    const { streams, next, first } = watching()
    await first
    streams[0].send(6)
    streams[0].listener([])
    expect(await next()).toEqual([6])
    await expect(next()).rejects.toMatchObject({ code: 'KV_WATCH_BEHIND' })
  })

  it('keeps an idle stream and writes the progress marker only if its version was compacted', async () => {
    const { streams, call, stop, first } = watching()
    await first
    expect(await streams[0].keepsIdleStream(stop.signal)).toBe(false)
    call.mockRejectedValueOnce(engineError('ENGINE_REFUSED', 'mvcc: required revision has been compacted'))
    expect(await streams[0].keepsIdleStream(stop.signal)).toBe(true)
    expect(call.mock.calls.map(([path]) => path)).toEqual(['kv/range', 'kv/range', 'kv/put'])
  })
})
