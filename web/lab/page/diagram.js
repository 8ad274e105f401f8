import { yAt } from '../../../build/sim/models/lab/index.js'
import { change, draw, make } from './dom.js'
import { words } from './words.js'

/** Margins in px: for the times on the left, and around the outer nodes' lines. */
const GUTTER = 44
const MARGIN = 38
const TOP = 6
const WIDTH_MIN = 240
/** The share of its path that a lost message travels, and its height in px. */
const LOST_SHARE = 0.55
const LOST_HEIGHT = 9
const PENDING_SHARE = 0.8
const ARROWHEAD = 'M0 0L-7 -3V3z'
const CROSS = 'M-3.5 -3.5l7 7M3.5 -3.5l-7 7'
/** The font size of `.note` in diagram.css. */
const LABEL_REM = 0.72
/** The share of the visible height that lies above the playback position. */
const ABOVE = 0.75
/** Height of the playback controls, which may cover the lower part of a diagram, and the least that stays visible. */
const CONTROLS = 56
const VISIBLE_MIN = 140

/** The space-time diagram of a scene. It is drawn once per run; playback only moves the cover over the future. */
export class Diagram {
  #heads = make('div.heads', { 'aria-hidden': 'true' })
  #svg = draw('svg', { role: 'img' })
  #future = make('div.future')
  #window = make('div.window', { tabindex: 0 }, make('div.sheet', {}, this.#svg, this.#future))
  #ticks

  constructor(goTo) {
    this.element = make('figure.diagram', {}, this.#heads, this.#window)
    this.#svg.addEventListener('click', ({ clientY }) => {
      const y = clientY - this.#svg.getBoundingClientRect().top - TOP
      const distance = (tick) => Math.abs(tick.y - y)
      goTo(this.#ticks.reduce((best, tick) => (distance(tick) < distance(best) ? tick : best)).atMicros)
    })
  }

  draw({ arrows, notes, outages, ticks }, names) {
    this.#ticks = ticks
    this.#future.style.top = ''
    const height = ticks.at(-1).y + 4 * TOP
    change(this.#svg, { height, 'aria-label': words().diagram })
    const width = Math.max(WIDTH_MIN, this.#window.clientWidth)
    const xs = names.map(
      (_, node) => GUTTER + MARGIN + (node * (width - GUTTER - 2 * MARGIN)) / (names.length - 1),
    )
    this.#heads.replaceChildren(
      ...names.map((name, node) => {
        const head = make('span', {}, name)
        head.style.left = `${xs[node]}px`
        return head
      }),
    )
    this.#svg.replaceChildren(
      draw(
        'g',
        { transform: `translate(0 ${TOP})` },
        ...xs.map((x) => draw('line.lane', { x1: x, x2: x, y1: -TOP, y2: height })),
        ...outages.filter(isDrawable).map((outage) => drawOutage(outage, xs)),
        ...arrows.map((arrow) => drawArrow(arrow, xs, ticks.at(-1).y)),
        ...notes.flatMap((note, place) => drawNote(note, notes[place - 1], xs, width, names)),
      ),
    )
  }

  show(atMicros) {
    const y = TOP + yAt(this.#ticks, atMicros)
    const top = `${(y + 4).toFixed(1)}px`
    if (this.#future.style.top === top) return
    this.#future.style.top = top
    const { scrollTop, clientHeight } = this.#window
    const uncovered = innerHeight - CONTROLS - this.#window.getBoundingClientRect().top
    const above = ABOVE * (uncovered < VISIBLE_MIN ? clientHeight : Math.min(clientHeight, uncovered))
    if (y < scrollTop + 2 * TOP || y > scrollTop + above) this.#window.scrollTop = y - above
  }
}

/** A cut link is shaded only between neighbouring lines, since a wider band would cover links that work. */
function isDrawable({ nodes }) {
  return nodes.at(-1) - nodes[0] <= 1
}

function drawOutage({ type, nodes, fromY, toY }, xs) {
  const [left, right] = [xs[nodes[0]], xs[nodes.at(-1)]]
  const [x, width] = type === 'partition' ? [left, right - left] : [left - 4, 8]
  return draw('rect', { 'data-outage': type, x, width, y: fromY, height: toY - fromY })
}

/** A message that is still in flight ends short of its receiver, at `endY`. */
function drawArrow({ from, to, sentY, receivedY, isPending, overdue }, xs, endY) {
  const isLost = receivedY === undefined && !isPending
  const x = xs[from] + (xs[to] - xs[from]) * (isLost ? LOST_SHARE : isPending ? PENDING_SHARE : 1)
  const y = receivedY ?? (isPending ? endY : sentY + LOST_HEIGHT)
  const degrees = isLost ? 0 : (Math.atan2(y - sentY, x - xs[from]) * 180) / Math.PI
  return draw(
    'g.arrow',
    { 'data-lost': isLost, 'data-pending': isPending },
    draw('line', { x1: xs[from], y1: sentY, x2: x, y2: y }),
    draw('path', { d: isLost ? CROSS : ARROWHEAD, transform: `translate(${x} ${y}) rotate(${degrees})` }),
    ...(overdue ? [draw('text', { x: x + 6, y: y - 3 }, words().overdue(overdue))] : []),
  )
}

/** Draws a dot with its label, and the time if it differs from that of the note before. */
function drawNote({ atMicros, y, node, type, text, to, remark }, before, xs, width, names) {
  const isSent = type === 'sent'
  const own = remark
    ? words().remarks[remark.type](remark.values, names)
    : isSent
      ? text
      : words().notes[type](text)
  const length = widthOf(own, !isSent)
  const x = xs[node]
  const [fitsLeft, fitsRight] = [x - length - 8 > GUTTER, x + length + 8 < width]
  const isLeft = fitsLeft && (to < node || !fitsRight)
  // A label that fits on neither side lies across the line of its node, and so names the node in place of the dot.
  const isAcross = !fitsLeft && !fitsRight
  const label = isAcross ? `${names[node]}${isSent ? ':' : ''} ${own}` : own
  const position = isAcross
    ? { x: Math.min(GUTTER, width - widthOf(label, !isSent) - 2) }
    : { x: isLeft ? x - 8 : x + 8, 'text-anchor': isLeft ? 'end' : 'start' }
  const note = draw(
    'g.note',
    { 'data-note': type },
    ...(isAcross ? [] : [draw('circle', { cx: x, cy: y, r: isSent ? 2 : 3.5 })]),
    draw('text', { ...position, y: isSent ? y - 1 : y + 2 }, label),
  )
  if (position.x < GUTTER) return [note]
  const ms = Math.round(atMicros / 1000)
  if (before && ms === Math.round(before.atMicros / 1000)) return [note]
  return [note, draw('text.time', { x: GUTTER - 8, y: y + 2 }, String(ms))]
}

const ruler = document.createElement('canvas').getContext('2d')

/** The width of a label, in px. */
function widthOf(label, isBold) {
  const { fontSize, fontFamily } = getComputedStyle(document.documentElement)
  ruler.font = `${isBold ? 600 : 400} ${LABEL_REM * Number.parseFloat(fontSize)}px ${fontFamily}`
  // Allows for the space that the page puts between Chinese and Latin characters.
  return ruler.measureText(label).width + 4
}
