import { change, draw, repeat } from './dom.js'
import { endOf } from './time.js'
import { words } from './words.js'

/** The share of its path that a lost message travels. */
const LOST_SHARE = 0.55
/** Offset from the link, in px, so that messages in opposite directions do not overlap. */
const LANE = 20
const NARROW_LANE = 5
/** Estimated width of a character of a label, in px. */
const CHARACTER = 6.5
/** Vertical distance from a dot to the far edge of its label, in px. */
const LABEL = 20

/** Draws the messages that are in flight at this instant into the layer above a stage. */
export function showMessages(layer, { flights }, atMicros, { labels, lineBetween, width, hasLabels }) {
  const lane = hasLabels ? LANE : NARROW_LANE
  repeat(
    layer,
    flights.filter((flight) => flight.from !== flight.to && progressOf(flight, atMicros) !== undefined),
    () => draw('g', {}, draw('circle', { r: 5 }), draw('text')),
    (dot, flight) => {
      const [from, to] = lineBetween(flight.from, flight.to)
      const length = Math.hypot(to.x - from.x, to.y - from.y) || 1
      const [dx, dy] = [(to.x - from.x) / length, (to.y - from.y) / length]
      const [first, last] = hasLabels ? pathBetweenRows(to.y - from.y, dx) : [0, 1]
      const share = first + (last - first) * progressOf(flight, atMicros)
      const x = from.x + dx * length * share - dy * lane
      const y = from.y + dy * length * share + dx * lane
      const text = labels.message(flight.message) ?? ''
      change(dot, {
        transform: `translate(${x.toFixed(1)} ${y.toFixed(1)})`,
        'data-kind': kindOf(flight, text),
      })
      if (!hasLabels) return
      // A label lies on the far side of its dot from the link, and within the stage.
      const half = (text.length * CHARACTER) / 2
      const outward = Math.abs(dy) > 0.3 ? -Math.sign(dy) * half : 0
      const center = Math.min(width - half, Math.max(half, x + outward))
      change(dot.children[1], { dx: (center - x).toFixed(1), dy: dx > 0 ? '1.4em' : '-0.7em' }, text)
    },
  )
}

/** Names the messages that are in flight at this instant, each kind once. */
export function describeFlights({ flights }, atMicros, labels) {
  const counts = new Map()
  for (const flight of flights) {
    if (progressOf(flight, atMicros) === undefined) continue
    const label = labels.message(flight.message) ?? ''
    counts.set(label, (counts.get(label) ?? 0) + 1)
  }
  const named = [...counts].filter(([label]) => label !== '')
  const { heartbeats } = words().raft
  if (named.length === 0)
    return flights.some(({ message }) => message.type === 'AppendEntries') && counts.size > 0
      ? heartbeats
      : ''
  return named.map(([label, count]) => (count > 1 ? `${label} × ${count}` : label)).join(', ')
}

/**
 * The first and last share of a link that a message travels, so that neither its dot nor its label covers the cards above and
 * below. `rise` is the link's signed height, and `dx` the horizontal part of its direction.
 */
function pathBetweenRows(rise, dx) {
  const inset = Math.abs(dx) * LANE + LABEL
  // On a level link the message would hardly move.
  if (Math.abs(rise) <= 1.25 * inset) return [0, 1]
  // A message to the right runs below its link, and one to the left above it.
  const coversSender = dx > 0 === rise < 0
  return coversSender ? [inset / Math.abs(rise), 1] : [0, 1 - inset / Math.abs(rise)]
}

/** Undefined once the message has arrived or is lost. */
function progressOf(flight, atMicros) {
  const { sentMicros, arrivesMicros } = flight
  const share = (atMicros - sentMicros) / (endOf(flight) - sentMicros)
  if (share > 1) return undefined
  return arrivesMicros === undefined ? share * LOST_SHARE : share
}

function kindOf({ message, arrivesMicros }, text) {
  if (arrivesMicros === undefined) return 'lost'
  if (text === '') return 'small'
  return (message.message ?? message).claim ? 'claim' : 'talk'
}
