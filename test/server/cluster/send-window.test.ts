import { expect, test } from 'vitest'
import { SendWindow } from '../../../src/server/cluster/peers/connection/send-window.ts'

/** Links that always have data to send, behind one queue of `bytesPerMs`. */
function sharedQueue(bytesPerMs) {
  let nowMs = 0
  let freeAtMs = 0
  const windows = []
  const pongs = []

  function fill(window, routeMs) {
    while (window.freeBytes > 0 || window.isPingDue) {
      const bytes = window.freeBytes > 0 ? window.bytesPerPing : 0
      window.sent(bytes)
      window.pingSent()
      freeAtMs = Math.max(freeAtMs, nowMs) + bytes / bytesPerMs
      pongs.push({ window, bytes, sentMs: nowMs, atMs: freeAtMs + routeMs })
    }
  }

  return {
    /** Adds a link that has measured its round trip while the queue was empty. */
    addLink() {
      const window = new SendWindow({ monotonicMs: () => nowMs, wallMs: () => nowMs })
      window.pingSent()
      window.pongReceived(false)
      windows.push(window)
    },
    /** Returns the used share of the bandwidth, and the longest round trip. */
    run(durationMs, routeMs = 0) {
      const result = { usage: 0, longestMs: 0 }
      for (const endMs = nowMs + durationMs; nowMs < endMs; ) {
        for (const window of windows) fill(window, routeMs)
        const { window, bytes, sentMs, atMs } = pongs.shift()
        nowMs = Math.max(nowMs, atMs)
        window.pongReceived(true)
        result.usage += bytes / bytesPerMs / durationMs
        result.longestMs = Math.max(result.longestMs, nowMs - sentMs)
      }
      return result
    },
  }
}

test.each([75, 100, 200])('a busy link follows a route that becomes %i ms longer, and back', (routeMs) => {
  const queue = sharedQueue(12_500)
  queue.addLink()
  queue.run(2_000)

  queue.run(10_000, routeMs)
  expect(queue.run(20_000, routeMs).usage).toBeGreaterThan(0.7)

  queue.run(10_000)
  expect(queue.run(5_000).longestMs).toBeLessThan(230)
})

test.each([2, 3, 4, 6])(
  '%i links that share 20 Mbit/s for ten minutes do not lengthen their queue',
  (links) => {
    const queue = sharedQueue(2_500)
    for (let added = 0; added < links; added++) {
      queue.addLink()
      queue.run(1_000)
    }
    // The broker's lease has gaps above this round trip.
    expect(queue.run(600_000).longestMs).toBeLessThan(260)
  },
)
