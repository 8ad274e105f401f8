import { connect, type Socket } from 'node:net'
import { describe, expect, it } from 'vitest'
import { VirtualTime } from '../../sim/simulator/index.ts'
import { KEEPALIVE_DEFAULTS, Provider, SERVER_LIMITS } from '../../src/rpc/server/index.ts'
import { nodeRpcWorld } from '../../src/rpc/world.ts'
import { atEnd, gate } from './fixture.ts'

/** More than the buffers between two sockets take. */
const ANSWER_BYTES = 30_000_000

/** The HTTP endpoint of a provider on virtual time. */
async function open(methods: object) {
  const time = new VirtualTime()
  const { connect: dial, random } = nodeRpcWorld
  const world = { connect: dial, random, clock: time.clock, timers: time.timers, unrefTimers: time.timers }
  const provider = new Provider(
    { limits: { ...SERVER_LIMITS, maxFrameBytes: 2 * ANSWER_BYTES }, life: KEEPALIVE_DEFAULTS },
    world,
  )
  provider.provide('s', methods)
  const endpoint = await provider.openHttp({ port: 0 })
  atEnd(() => endpoint.close({ drainTimeoutMs: 0 }))
  const call = (method: string): Socket => {
    const socket = connect(endpoint.address.port, endpoint.address.host)
    atEnd(() => socket.destroy())
    socket.on('error', () => {})
    socket.write(
      `POST /s/${method} HTTP/1.1\r\nhost: localhost\r\ntimeout-ms: 600000\r\ncontent-type: application/json\r\ncontent-length: 2\r\n\r\n[]`,
    )
    return socket
  }
  return { time, call }
}

/** Runs the events up to this virtual time. */
function passTo(time: VirtualTime, ms: number): void {
  time.after(ms - time.nowMs, () => {})
  while (time.nowMs < ms) time.runNext()
}

describe('over HTTP, on the clock of the provider,', () => {
  it('an idle stream sends heartbeats', async () => {
    const { time, call } = await open({
      async *quiet() {
        yield 1
        await new Promise(() => {})
      },
    })
    const socket = call('quiet')
    let received = ''
    socket.on('data', (chunk) => {
      received += chunk.toString()
    })
    await expect.poll(() => received).toContain('{"message":1}\n')
    // Node 24 would send two heartbeats of the same tick as one chunk.
    passTo(time, 16_000)
    await expect.poll(() => received).toContain('\r\n\n\r\n')
    passTo(time, 31_000)
    await expect.poll(() => received).toMatch(/\{"message":1\}\n[\s\S]*\r\n\n\r\n[\s\S]*\r\n\n\r\n/)
  })

  it('a stream ends with its handler when its reader takes nothing', async () => {
    const ended = gate()
    const { time, call } = await open({
      async *flood() {
        try {
          for (;;) yield 'x'.repeat(1_000_000)
        } finally {
          ended.open()
        }
      },
    })
    const socket = call('flood')
    socket.pause()
    let over = false
    void ended.opened.then(() => {
      over = true
    })
    await expect
      .poll(() => {
        passTo(time, time.nowMs + SERVER_LIMITS.streamStallMs / 4)
        return over
      })
      .toBe(true)
    expect(time.nowMs).toBeGreaterThanOrEqual(SERVER_LIMITS.streamStallMs)
  })

  it('an unread response is dropped after a minute', async () => {
    const answered = gate()
    const { time, call } = await open({
      long: () => {
        setImmediate(() => setImmediate(answered.open))
        return 'x'.repeat(ANSWER_BYTES)
      },
    })
    const socket = call('long')
    socket.pause()
    await answered.opened
    passTo(time, 61_000)
    let receivedBytes = 0
    socket.on('data', (chunk) => {
      receivedBytes += chunk.length
    })
    await new Promise((resolve) => socket.once('close', resolve).resume())
    expect(receivedBytes).toBeLessThan(ANSWER_BYTES)
  })
})
