// How long the event loop of this thread stands still. Linux only.
import { openSync, readSync } from 'node:fs'

const POLL_MS = 1
/** Shorter delays are not reported. */
const STOP_MS_MIN = 2

/**
 * Watches from the first message of the parent process on, and answers each with the stops since the one before: `wallMs` by
 * which a timer was late, and `cpuMs` of them in which the thread ran.
 */
export function reportStops() {
  const stops = []
  process.once('message', () => watch((stop) => stops.push(stop)))
  // After the next sample, which may still cover the time before.
  process.on('message', () => setTimeout(() => process.send(stops.splice(0)), 2 * POLL_MS))
}

/** Of each kind by itself, in whole ms. */
export function longest(stops) {
  const most = (kind) => Math.round(stops.reduce((ms, stop) => Math.max(ms, stop[kind]), 0))
  return { wallMs: most('wallMs'), cpuMs: most('cpuMs') }
}

function watch(late) {
  const file = openSync('/proc/thread-self/schedstat', 'r')
  const bytes = Buffer.alloc(100)
  const look = () => {
    // It makes the kernel bring the figure up to date, which otherwise is as old as its last tick.
    process.cpuUsage()
    const ranNs = Number.parseInt(bytes.toString('latin1', 0, readSync(file, bytes, 0, bytes.length, 0)), 10)
    return { atMs: performance.now(), ranMs: ranNs / 1e6 }
  }
  let last = look()
  setInterval(() => {
    const now = look()
    const wallMs = now.atMs - last.atMs - POLL_MS
    if (wallMs >= STOP_MS_MIN) late({ wallMs, cpuMs: Math.min(wallMs, now.ranMs - last.ranMs) })
    last = now
  }, POLL_MS).unref()
}
