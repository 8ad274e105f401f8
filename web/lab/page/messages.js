import { change, draw, repeat } from './dom.js'
import { lineBetween, positionsOfMachines } from './stage.js'
import { isHeartbeat, labelOf } from './story.js'

/** The share of its path that a lost message travels, and the time that it takes. */
const LOST_SHARE = 0.55
const LOST_MICROS = 4_000
/** Offset from the link, in px, so that messages in opposite directions do not overlap. */
const LANE = 22
/** Maximum width of a message label, in px. */
const LABEL_WIDTH = 170

/** The layer above the nodes in which messages are drawn. */
export const messages = draw('svg.messages', { 'aria-hidden': 'true' })

/** Draws the messages that are in flight at this instant. */
export function showMessages({ flights }, atMicros) {
  const places = positionsOfMachines()
  repeat(
    messages,
    flights.filter(({ from, to }) => from !== to),
    () => draw('g', {}, draw('circle', { r: 5 }), draw('text', { dy: '-0.7em' })),
    (dot, flight) => {
      const [from, to] = lineBetween(places[flight.from], places[flight.to])
      const length = Math.hypot(to.x - from.x, to.y - from.y) || 1
      const [dx, dy] = [(to.x - from.x) / length, (to.y - from.y) / length]
      const share = progressOf(flight, atMicros)
      const x = from.x + dx * length * share - dy * LANE
      const y = from.y + dy * length * share + dx * LANE
      const kind = kindOf(flight)
      change(dot, { transform: `translate(${x.toFixed(1)} ${y.toFixed(1)})`, 'data-kind': kind })
      // Keep the label between the nodes, not behind one.
      const text = kind === 'small' ? '' : labelOf(flight.message)
      change(dot.children[1], { dx: ((0.5 - share) * LABEL_WIDTH * dx).toFixed(1) }, text)
    },
  )
}

function progressOf({ sentMicros, arrivesMicros }, atMicros) {
  const takes = arrivesMicros === undefined ? LOST_MICROS / LOST_SHARE : arrivesMicros - sentMicros
  return Math.min(1, (atMicros - sentMicros) / takes)
}

function kindOf({ message, arrivesMicros }) {
  if (arrivesMicros === undefined) return 'lost'
  if (isHeartbeat(message)) return 'small'
  return (message.message ?? message).claim ? 'claim' : 'talk'
}
