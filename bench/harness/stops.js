// How long the event loop of this thread stands still. Linux only.
import { openSync, readSync } from 'node:fs'

const LOOK_MS = 1
/** Shorter stops are not told. */
const STOP_MS_MIN = 2

/**
 * Watches from the first message of the parent process on, and answers each with the stops since the one before: from when to when
 * a timer was late, by the clock of the machine, and `queuedMs`, for how long the kernel gave the core to other threads meanwhile.
 */
export function reportStops() {
  const stops = []
  process.once('message', () => watch((stop) => stops.push(stop)))
  // After the next look, which may still tell of the time before.
  process.on('message', () => setTimeout(() => process.send(stops.splice(0)), 2 * LOOK_MS))
}

/**
 * The longest stop, ms. `ownMs` leaves out the time in which the thread could not run: it waited for a core, or the whole machine
 * stood still, as virtual ones do, which shows in the stops of a process that does nothing.
 */
export function longest(stops, stopsOfIdle) {
  const sharedMs = (stop, idle) =>
    Math.max(0, Math.min(stop.toMs, idle.toMs) - Math.max(stop.fromMs, idle.fromMs) - idle.queuedMs)
  // The two may be the same time: only the longer counts.
  const lostMs = (stop) =>
    Math.max(
      stop.queuedMs,
      stopsOfIdle.reduce((sum, idle) => sum + sharedMs(stop, idle), 0),
    )
  const most = (msOf) => Math.round(stops.reduce((ms, stop) => Math.max(ms, msOf(stop)), 0))
  return {
    wallMs: most((stop) => stop.toMs - stop.fromMs),
    ownMs: most((stop) => stop.toMs - stop.fromMs - lostMs(stop)),
  }
}

function watch(late) {
  const file = openSync('/proc/thread-self/schedstat', 'r')
  const bytes = Buffer.alloc(100)
  const queuedMs = () =>
    Number(bytes.toString('latin1', 0, readSync(file, bytes, 0, bytes.length, 0)).split(' ')[1]) / 1e6
  const look = () => {
    const [before, atMs, after] = [queuedMs(), Number(process.hrtime.bigint()) / 1e6, queuedMs()]
    // Otherwise it lost its core in between, and nobody knows on which side of the clock.
    return before === after ? { atMs, queuedMs: after } : look()
  }
  let last = look()
  setInterval(() => {
    const now = look()
    const fromMs = last.atMs + LOOK_MS
    if (now.atMs - fromMs >= STOP_MS_MIN)
      late({ fromMs, toMs: now.atMs, queuedMs: now.queuedMs - last.queuedMs })
    last = now
  }, LOOK_MS).unref()
}
