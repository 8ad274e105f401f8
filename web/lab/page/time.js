/** Playback speeds, in simulated ms per real second. */
export const SPEEDS = [2, 8, 30, 150]
/** A step forward eases out: it covers about two thirds of the remainder in this time, with a minimum advance. */
const GLIDE_MS = 200
const GLIDE_MICROS_PER_MS_MIN = 20
/** Speed-up while no message is in flight. */
const QUIET = 25

/** The playback position after the elapsed time; undefined at the end of the run. */
export function advanced(playback, atMicros, passedMs, speed) {
  let left = passedMs * speed
  let at = atMicros
  for (let number = playback.frameAt(at); left > 0; number++) {
    const next = playback.frame(number + 1)
    if (!next) return undefined
    const rate = isQuiet(playback.frame(number), at) ? QUIET : 1
    const takes = (next.atMicros - at) / rate
    if (takes > left) return at + left * rate
    left -= takes
    at = next.atMicros
  }
  return at
}

/** The position of a step forward after the elapsed time. */
export function glided(atMicros, goal, passedMs) {
  const share = Math.min(1, passedMs / GLIDE_MS)
  return atMicros + Math.max(passedMs * GLIDE_MICROS_PER_MS_MIN, (goal - atMicros) * share)
}

function isQuiet({ flights }, atMicros) {
  return flights.every(({ arrivesMicros = atMicros }) => arrivesMicros <= atMicros)
}
