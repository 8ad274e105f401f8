import { MESSAGE_MS } from '../../../build/sim/models/lab/index.js'

/** Playback speeds, in simulated ms per real second, for scenes with the usual message latency. */
export const SPEEDS = [2, 8, 30, 150]
/** A step forward eases out: it covers about two thirds of the remainder in this time, with a minimum advance. */
const GLIDE_MS = 200
const GLIDE_MICROS_PER_MS_MIN = 20
/** Speed-up while only heartbeats are in flight, and while nothing is. */
const HEARTBEATS = 5
const QUIET = 25
const LOST_MICROS = 4_000

/** The playback position after the elapsed time, up to the end of the run. */
export function advanced(run, atMicros, passedMs, speed) {
  let left = passedMs * speed
  let at = atMicros
  while (left > 0 && at < run.endMicros) {
    const next = eventAfter(run, at)
    const rate = Math.min(...run.scenes.map((sceneRun) => rateOf(sceneRun, at)))
    const takes = (next - at) / rate
    if (takes > left) return at + left * rate
    left -= takes
    at = next
  }
  return at
}

/** The time of the next event of any scene, or the end of the run. */
export function eventAfter({ scenes, endMicros }, atMicros) {
  const times = scenes.map(
    ({ playback }) => playback.frame(playback.frameAt(atMicros) + 1)?.atMicros ?? endMicros,
  )
  return Math.min(endMicros, ...times)
}

/** The time of the event before the one that is shown. */
export function eventBefore({ scenes }, atMicros) {
  const latest = (micros) =>
    Math.max(...scenes.map(({ playback }) => playback.frame(playback.frameAt(micros)).atMicros))
  return latest(latest(atMicros) - 1)
}

/** The position of a step forward after the elapsed time. */
export function glided(atMicros, goal, passedMs) {
  const share = Math.min(1, passedMs / GLIDE_MS)
  return atMicros + Math.max(passedMs * GLIDE_MICROS_PER_MS_MIN, (goal - atMicros) * share)
}

/** The time at which a message arrives, or disappears if it is lost. */
export function endOf({ sentMicros, arrivesMicros }) {
  return arrivesMicros ?? sentMicros + LOST_MICROS
}

/** A message takes the same real time in every scene, whatever its simulated latency. */
function rateOf({ scene, plan, playback }, atMicros) {
  const { flights } = playback.frame(playback.frameAt(atMicros))
  const flying = flights.filter((flight) => endOf(flight) > atMicros)
  if (flying.length === 0) return QUIET
  const rate = flying.some(({ message }) => scene.labels.message(message)) ? 1 : HEARTBEATS
  return Math.min(QUIET, (rate * (plan.messageMs ?? MESSAGE_MS)) / MESSAGE_MS)
}
