import { describe, expect, it, onTestFinished, vi } from 'vitest'
import type { Connection, ConnectionOptions, Listener } from '../../../src/platform/host/index.ts'
import { echoProtocol, frameOf } from './echo.ts'
import { openListener, Recorder, WAITING } from './support.ts'

const MIB = 1024 * 1024

describe('a connection of a process with its own listener', () => {
  it('carries frames both ways in order, of any size', async () => {
    const listener = await openListener()
    const { connection, handler } = connectTo(listener)
    const bodies = Array.from({ length: 200 }, (_, i) => `${i} ${'x'.repeat((i % 7) ** 6)}`)
    for (const [i, body] of bodies.entries()) {
      connection.writer.bytes(frameOf(body))
      if (i % 20 === 0) await new Promise((resolve) => setImmediate(resolve))
    }
    await handler.until(() => handler.frames.length === bodies.length)
    expect(handler.frames).toEqual(bodies)
  })

  it('delivers later than the write, never inside of it', async () => {
    const received = new Recorder()
    const listener = await openListener({}, () => received)
    const { connection } = connectTo(listener)
    connection.writer.bytes(frameOf('a'))
    connection.flush()
    expect(received.frames).toEqual([])
    await received.until(() => received.frames.length === 1)
  })

  it('stops its writer while the reader takes nothing, and loses nothing', async () => {
    const received = new Recorder()
    let reader: Connection | undefined
    const listener = await openListener({}, (accepted) => {
      reader = accepted
      return received
    })
    const { connection } = connectTo(listener, { pauseReadingBytes: 4 * MIB })
    reader!.pause()
    const bodies = Array.from({ length: 16 }, (_, i) => `${i}`.repeat(MIB / 2))
    for (const body of bodies) {
      connection.writer.bytes(frameOf(body))
      connection.flush()
    }
    await new Promise((resolve) => setImmediate(resolve))
    expect(connection.choked).toBe(true)
    expect(received.frames).toEqual([])
    reader!.resume()
    await received.until(() => received.frames.length === bodies.length)
    expect(received.frames.map((body) => body.length)).toEqual(bodies.map((body) => body.length))
    await vi.waitFor(() => expect(connection.unsentBytes).toBe(0), WAITING)
  })

  it('ends in order: what was written arrives first, and both sides are notified', async () => {
    const received = new Recorder()
    const listener = await openListener({}, () => received)
    const { connection, handler } = connectTo(listener)
    connection.writer.bytes(frameOf('last words'))
    connection.end()
    expect((await received.end()).code).toBe('HOST_CONNECTION_LOST')
    expect(received.frames).toEqual(['last words'])
    expect((await handler.end()).code).toBe('HOST_CONNECTION_CLOSED')
    await vi.waitFor(() => expect(listener.connections.size).toBe(0), WAITING)
  })

  it('is lost to the other side when one destroys it', async () => {
    const received = new Recorder()
    const listener = await openListener({}, () => received)
    const { connection } = connectTo(listener)
    connection.destroy()
    expect((await received.end()).code).toBe('HOST_CONNECTION_LOST')
  })

  it('is drained and cut with the listener, which makes no other one then', async () => {
    const listener = await openListener()
    const { connection, handler } = connectTo(listener)
    connection.writer.bytes(frameOf('before'))
    await handler.until(() => handler.frames.length === 1)
    const closed = listener.close()
    expect(() => listener.connectInProcess(echoProtocol)).toThrow(
      expect.objectContaining({ code: 'HOST_CONNECT_FAILED' }),
    )
    expect((await handler.end()).code).toBe('HOST_CONNECTION_LOST')
    await closed
  })
})

function connectTo(
  listener: Listener,
  options: ConnectionOptions = {},
): { connection: Connection; handler: Recorder } {
  const connection = listener.connectInProcess(echoProtocol, options)
  onTestFinished(() => connection.destroy())
  const handler = new Recorder()
  connection.start(handler)
  connection.established()
  return { connection, handler }
}
